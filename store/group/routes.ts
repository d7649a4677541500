import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { z } from 'zod';
import { DAMAGE_HEADER } from '../../core/clients/store-client/index.ts';
import { FENCE_HEADER, type FencingToken, parseFence } from '../../core/protocol/index.ts';
import type { Warn } from './member.ts';
import type { SharedStore } from './open.ts';
import { behindSchema, changeSchema, columnsSchema, endsSchema, foldsSchema, placeSchema, toJson } from './requests.ts';
import { encodeEnds, encodeFolds, encodePoints } from './responses.ts';

/** Warnings are truncated to this length, so that they fit in an HTTP header. */
const WARNING_LENGTH_MAX = 1_500;

/** Admits only the site's machine accounts. Resolves false if it has already sent a refusal. */
export type Admit = (request: FastifyRequest, reply: FastifyReply) => Promise<boolean>;

/** POST /store/group/…: serves this store's data to the rest of its group. The client is remote-member.ts. */
export function groupRoutes(
  app: FastifyInstance,
  { own, completeness, noteComplete }: SharedStore,
  admit: Admit,
  flush: () => Promise<void> | undefined,
): void {
  const serve = (what: string, answer: (request: FastifyRequest, warn: Warn) => Promise<string | Buffer>): void => {
    app.post(`/store/group/${what}`, async (request, reply) => {
      if (!(await admit(request, reply))) return reply;
      const warnings: string[] = [];
      const body = await answer(request, (text) =>
        warnings.push(encodeURIComponent(text.slice(0, WARNING_LENGTH_MAX).toWellFormed())),
      );
      if (warnings.length > 0) reply.header(DAMAGE_HEADER, warnings[0]);
      return reply.type(typeof body === 'string' ? 'application/json' : 'application/octet-stream').send(body);
    });
  };
  serve('schema', async () => {
    // Every statement on the group first requests the schema. Have this node's gateway send the writes that it has postponed, so that the
    // statement sees them.
    await flush();
    return toJson(await own.schema());
  });
  serve('series', async (request) => toJson(await own.series(read(request, placeSchema))));
  serve('columns', async (request, warn) => encodePoints(await own.columns(read(request, columnsSchema), warn)));
  serve('folds', async (request, warn) => encodeFolds(await own.folds(read(request, foldsSchema), warn)));
  serve('ends', async (request, warn) => encodeEnds(await own.ends(read(request, endsSchema), warn)));
  serve('change', async (request) => {
    await own.change(read(request, changeSchema));
    return '{}';
  });
  serve('complete', async () => {
    await noteComplete();
    return '{}';
  });
  serve('behind', async (request) => {
    completeness.noteBehind(read(request, behindSchema).members);
    return '{}';
  });
  serve('write', async (request) => {
    const { db, rp, unit } = request.query as Record<string, string | undefined>;
    const fence = fenceOf(request);
    return toJson(
      await own.write({
        database: db ?? '',
        body: request.body as Buffer,
        stampUnitNs: BigInt(unit ?? '1'),
        ...(rp === undefined ? {} : { policy: rp }),
        ...(fence === undefined ? {} : { fence }),
      }),
    );
  });
}

function fenceOf(request: FastifyRequest): FencingToken | undefined {
  const header = request.headers[FENCE_HEADER];
  return header === undefined ? undefined : parseFence(String(header));
}

/** Parses and validates a JSON request body. Throws an error with status 400. */
function read<S extends z.ZodType>(request: FastifyRequest, schema: S): z.output<S> {
  const parsed = schema.safeParse(JSON.parse((request.body as Buffer).toString('utf8')));
  if (parsed.success) return parsed.data;
  throw Object.assign(parsed.error, { statusCode: 400 });
}
