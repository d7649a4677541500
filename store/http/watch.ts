import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import {
  CHANGES_PATH,
  changesRequestSchema,
  WATCH_PATH,
  type WatchRequest,
  watchRequestSchema,
} from '../../core/clients/store-client/index.ts';
import { MEASUREMENTS } from '../../core/protocol/index.ts';
import { type Engine, toTimeNs } from '../engine/index.ts';
import { seriesWithTag } from '../influxql/index.ts';
import { authenticate } from './auth.ts';
import type { StoreAppDeps } from './deps.ts';
import { sendError } from './errors.ts';
import { parametersOf } from './parameters.ts';

const NEWEST_FIRST = { fromNs: -(2n ** 63n), toNs: 2n ** 63n - 1n, descending: true };

/**
 * POST /store/watch: reads or clears the time ranges in which a meter's readings have changed, in this store's own data.
 * POST /store/changes: lists or reads the readings that a consumer lacks.
 */
export function watchRoute(app: FastifyInstance, deps: StoreAppDeps): void {
  const { engine, authenticator, shared } = deps;
  const watch = async (asked: WatchRequest) => {
    const member = asked.action === 'peek' ? await shared?.group.memberFor(asked.tags.device) : undefined;
    // Read the time of the newest reading in the same tick as the `take`, so that no write can come between them.
    const endMs = asked.action === 'take' ? endMsOf(engine, asked) : undefined;
    return { ...(await engine.watch(asked)), member, endMs };
  };
  const preHandler = async (request: FastifyRequest, reply: FastifyReply) => {
    const identity = await authenticate(authenticator, request, reply, parametersOf(request));
    if (identity === undefined) return reply;
    // Gateways normally log in with the role `store`.
    if (identity.role !== 'gateway' && identity.role !== 'store')
      return sendError(reply, 403, `"${identity.username}" is not a gateway`);
    return undefined;
  };
  app.post(CHANGES_PATH, { preHandler }, async (request, reply) => {
    const asked = tryParseJson(String(request.body), changesRequestSchema);
    if (asked === undefined) return sendError(reply, 400, 'invalid changes request');
    if (asked.action === 'list') await deps.deferral?.flush();
    return (await engine.changes(asked)) ?? {};
  });
  app.post(WATCH_PATH, { preHandler }, async (request, reply) => {
    const asked = tryParseJson(String(request.body), watchRequestSchema);
    if (asked === undefined) return sendError(reply, 400, 'invalid watch request');
    const { database, others } = asked;
    const peeked = others && (await Promise.all(others.map((tags) => watch({ database, tags, action: 'peek' }))));
    return { ...(await watch(asked)), others: peeked };
  });
}

function endMsOf(engine: Engine, { database, tags: { site, device } }: WatchRequest): number | undefined {
  const readings = engine.database(database)?.defaultPolicy?.measurement(MEASUREMENTS.reading);
  if (readings === undefined || device === undefined) return undefined;
  const ends = seriesWithTag(readings.series(), 'device', device).flatMap((series) => {
    const [run] = series.tags.get('site') === site ? readings.runs(series, NEWEST_FIRST) : [];
    return run ? Number(toTimeNs(run.era, run.timesNs[run.to - 1] as number) / 1_000_000n) + 1 : [];
  });
  return ends.length > 0 ? ends.reduce((one, other) => Math.max(one, other)) : undefined;
}
