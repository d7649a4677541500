import { hash } from 'node:crypto';
import { isAbsolute, join } from 'node:path';
import { Readable } from 'node:stream';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { shellQuote } from '../../core/base/command/pasteable-command.ts';
import { keepBytesFor, stateFile } from '../../core/base/files/index.ts';
import { DAYS_PATH, LOST_HOURS_PATH, lostHoursSchema } from '../../core/clients/store-client/index.ts';
import { isLocalRequest } from '../../core/net/http/index.ts';
import { MEASUREMENTS } from '../../core/protocol/index.ts';
import type { Loss } from '../engine/index.ts';
import { exportDatabase, exportedLines, type Maintenance } from '../engine/index.ts';
import { authenticate, mayDo } from './auth.ts';
import type { StoreAppDeps } from './deps.ts';
import { sendError } from './errors.ts';
import { parametersOf } from './parameters.ts';
import { listForSnapshot } from './snapshot.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** `admin.localOnly` applies to this route of a store. */
    isLocalOnly?: boolean;
  }
}

/**
 * Operator-only routes for `lattice store`: POST /store/compact, /store/check, /store/damage/accept and /store/backup?dir= (a
 * path on the store's machine), and GET /store/export?db= and /store/size?db=. GET /store/damage and /store/days need only query access,
 * and /store/space and /store/damage/hours write access.
 */
export function maintenanceRoutes(app: FastifyInstance, deps: StoreAppDeps): void {
  const { engine, authenticator, shared } = deps;
  const asOperator =
    (answer: (parameters: URLSearchParams, reply: FastifyReply) => Promise<unknown>) =>
    async (request: FastifyRequest, reply: FastifyReply): Promise<unknown> => {
      const parameters = parametersOf(request);
      const identity = await authenticate(authenticator, request, reply, parameters);
      if (identity === undefined) return reply;
      if (identity.role !== 'operator') return sendError(reply, 403, `"${identity.username}" is not an operator`);
      const { localHosts } = deps;
      if (request.routeOptions.config.isLocalOnly && localHosts && !isLocalRequest(request.raw, localHosts))
        return sendError(reply, 403, 'this store has admin.localOnly set; run this command on a node');
      await deps.deferral?.flush();
      return answer(parameters, reply);
    };
  app.post(
    '/store/compact',
    asOperator((): Promise<Maintenance> => engine.compact()),
  );
  app.post(
    '/store/check',
    asOperator((): Promise<Maintenance> => engine.check()),
  );
  app.get(
    '/store/size',
    asOperator(async (parameters) => {
      const readings = engine.database(parameters.get('db') ?? '')?.defaultPolicy?.measurement(MEASUREMENTS.reading);
      // Each store of a group reports its share, so that the sum has every row once.
      const rows = (readings?.indexedRows?.() ?? 0) / (shared?.group.copies ?? 1);
      const exportLines = exportedLines(engine) / (shared?.group.copies ?? 1);
      return { rows, exportLines, scannedMax: deps.limits.queryPointsMax };
    }),
  );
  app.get(DAYS_PATH, async (request, reply) => {
    const parameters = parametersOf(request);
    if ((await authenticate(authenticator, request, reply, parameters)) === undefined) return reply;
    await deps.deferral?.flush();
    const days = await deps.days?.({
      database: parameters.get('db') ?? '',
      policy: parameters.get('rp') ?? undefined,
      measurement: parameters.get('measurement') ?? MEASUREMENTS.reading,
      isHashed: parameters.get('hash') === 'true',
      isSummed: parameters.get('sum') === 'true',
      isAbandoned: () => request.socket.destroyed,
    });
    return days && { ...days, down: shared?.group.down };
  });
  app.route({
    method: ['GET', 'POST'],
    url: '/store/space',
    async handler(request, reply) {
      const identity = await authenticate(authenticator, request, reply, parametersOf(request));
      if (identity === undefined) return reply;
      if (!mayDo(identity, 'write')) return sendError(reply, 403, `"${identity.username}" may not write`);
      if (request.method === 'POST') await engine.space.release();
      return { freeBytes: await engine.space.freeBytes() };
    },
  });
  app.get('/store/damage', async (request, reply) => {
    if ((await authenticate(authenticator, request, reply, parametersOf(request))) === undefined) return reply;
    return { problems: await problemsOf(deps), settled: engine.damage.settled(parametersOf(request).get('db') ?? '') };
  });
  app.post(LOST_HOURS_PATH, async (request, reply) => {
    const parameters = parametersOf(request);
    const identity = await authenticate(authenticator, request, reply, parameters);
    if (identity === undefined) return reply;
    if (!mayDo(identity, 'write')) return sendError(reply, 403, `"${identity.username}" may not write`);
    const copied = tryParseJson(String(request.body), lostHoursSchema);
    if (copied === undefined) return sendError(reply, 400, 'invalid time ranges');
    await deps.deferral?.flush();
    return engine.damage.lostHours(
      parameters.get('db') ?? '',
      copied,
      parameters.get('list') === 'doubted' ? 'doubted' : 'lost',
    );
  });
  app.get(
    '/store/damage/holes',
    asOperator(async (_parameters, reply) => {
      const losses = engine.damage.losses().map((loss) => ({ id: idOf(loss), holes: loss.holes?.() }));
      reply.type('application/json');
      return JSON.stringify(losses, (_key, value) => (typeof value === 'bigint' ? String(value) : value));
    }),
  );
  app.post(
    '/store/damage/accept',
    asOperator(async (parameters) => {
      const losses = engine.damage.losses().filter((loss) => [null, idOf(loss)].includes(parameters.get('id')));
      // With `id`, a restore ends a loss that it has filled.
      if (losses.length > 0 && !parameters.has('id')) await engine.snapshot.noteLoss();
      for (const loss of losses) {
        // Restores what it can from other stores first, so that only data that no store has is accepted as lost.
        await shared?.group.heal(loss);
        await loss.settle();
      }
      return { accepted: losses.map(({ text }) => text) };
    }),
  );
  app.post(
    '/store/backup',
    { config: { isLocalOnly: true } },
    asOperator(async (parameters, reply) => {
      const directory = parameters.get('dir') ?? '';
      if (!isAbsolute(directory)) return sendError(reply, 400, 'dir must be an absolute path');
      return engine.backup(directory, Number(parameters.get('keepBytes')) || keepBytesFor());
    }),
  );
  app.post(
    '/store/snapshot',
    asOperator(() => listForSnapshot(deps)),
  );
  app.post(
    '/store/snapshot/saved',
    asOperator(async (parameters) => {
      const saved = { target: parameters.get('target') ?? '', atMs: deps.clock.wallMs() };
      if (engine.damage.losses().length === 0) await lastSnapshotOf(deps).save(saved);
      return {};
    }),
  );
  app.get(
    '/store/snapshot',
    asOperator(async (parameters, reply) => {
      const piece = await engine.snapshot.read(Number(parameters.get('file')), parameters.get('version') ?? '');
      return reply.code(piece ? 200 : 204).send(piece);
    }),
  );
  app.get(
    '/store/export',
    asOperator(async (parameters, reply) => {
      const name = parameters.get('db') ?? '';
      // Unlike the other maintenance routes, export covers the whole group.
      const all = shared === undefined ? engine : await shared.group.everything();
      const database = all.database(name);
      if (database === undefined) return sendError(reply, 404, `database not found: "${name}"`);
      return reply.type('text/plain; charset=utf-8').send(Readable.from(inTurns(exportDatabase(database))));
    }),
  );
}

async function* inTurns(pieces: AsyncIterable<string>): AsyncGenerator<string> {
  for await (const piece of pieces) {
    yield piece;
    await new Promise((resolve) => setImmediate(resolve));
  }
}

/** Where and when this store was last copied to a snapshot while it had lost nothing. */
const lastSnapshotOf = ({ dataDir }: StoreAppDeps) =>
  stateFile(join(dataDir, 'indexes', 'snapshot'), z.object({ target: z.string(), atMs: z.number() }));

/** Changes when the loss grows, so that a restore ends only the loss that it has seen. */
const idOf = ({ text, parts }: Loss): string => hash('sha256', `${parts} ${text}`);

/** A sentence for each loss, with its remedies. */
async function problemsOf(deps: StoreAppDeps): Promise<string[]> {
  const [losses, { shared }] = [deps.engine.damage.losses(), deps];
  const last = losses[0] && (await lastSnapshotOf(deps).load());
  return losses.map(({ text, holes, extents }) => {
    const isSaved = last && holes && (extents?.some(({ fromNs }) => Number(fromNs) / 1e6 < last.atMs) ?? true);
    const restore = isSaved
      ? `Bring the readings back with \`lattice restore ${shellQuote(last.target)} --readings\`, or`
      : 'Restore a backup (from snapshots, with `--readings`), or';
    const remedy = shared ? `It is being restored from the other stores. If none has it: ${restore}` : restore;
    return `${shared?.own.name ?? 'The store'} has lost data: ${text} ${remedy} accept the loss: lattice gap ack damage`;
  });
}
