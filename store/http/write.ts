import type { FastifyInstance, FastifyReply, FastifyRequest, RouteShorthandOptionsWithHandler } from 'fastify';
import type { Identity } from '../../core/auth/index.ts';
import type { ErrorCode } from '../../core/errors/index.ts';
import { INVALID_UTF8 } from '../../core/line-protocol/index.ts';
import { FENCE_HEADER, type FencingToken, parseFence } from '../../core/protocol/index.ts';
import type { Engine, WriteOutcome, WriteRequest } from '../engine/index.ts';
import { authenticate, mayDo } from './auth.ts';
import { BodyError, unpack } from './body.ts';
import type { BodyRoom } from './body-room.ts';
import type { StoreAppDeps } from './deps.ts';
import { messageFor, sendError, statusOf } from './errors.ts';
import { parametersOf, unitNs } from './parameters.ts';

/** Where the points of a write go. */
export type WriteTarget = Pick<WriteRequest, 'database' | 'policy' | 'stampUnitNs'>;

/** 204 once everything is stored, else why it is not. */
export interface WriteAnswer {
  status: number;
  message?: string;
  code?: ErrorCode;
}

/**
 * POST /write?db=&rp=&precision=: line protocol. 204 once everything is stored and synced; 400 when lines were refused,
 * after the others were stored. With the header X-Lattice-Fence (`scope:token`) 409, and nothing is stored, once a greater
 * token of that scope was seen; the greatest is as durable as the points that came with it.
 *
 * POST /api/v2/write?bucket=&precision= does the same.
 */
export function writeRoutes(app: FastifyInstance, deps: StoreAppDeps, room: BodyRoom): void {
  const { engine, authenticator, limits } = deps;
  const writers = new WeakMap<FastifyRequest, Identity>();
  const route = (
    toV1: (parameters: URLSearchParams) => URLSearchParams | WriteAnswer,
  ): RouteShorthandOptionsWithHandler => ({
    // Before the body is read: nobody unknown may fill the memory.
    onRequest: [
      async (request, reply) => {
        const identity = await authenticate(authenticator, request, reply, parametersOf(request));
        if (identity === undefined) return reply;
        writers.set(request, identity);
      },
      room.hook(limits.bodyBytesMax),
    ],
    async handler(request, reply) {
      const parameters = toV1(parametersOf(request));
      if ('status' in parameters) return send(reply, parameters);
      const target = targetOf(parameters, writers.get(request) as Identity);
      if ('status' in target) return send(reply, target);
      const refusal = refusalOf(engine, target);
      if (refusal !== undefined) return send(reply, refusal);
      const body = await unpack(
        (request.body ?? Buffer.alloc(0)) as Buffer,
        request.headers['content-encoding'],
        limits.bodyBytesMax,
      );
      const store = storeFor(parameters, deps);
      return send(reply, answerTo(await store.write({ ...target, body, fence: fenceOf(request) })));
    },
  });
  app.post(
    '/write',
    route((parameters) => parameters),
  );
  app.post('/api/v2/write', route(fromV2));
}

const V2_PRECISIONS: readonly string[] = ['ns', 'us', 'ms', 's'];

/** The parameters of /api/v2/write as those of /write. As in InfluxDB 1.8, a bucket is `db` or `db/rp`, and `org` is ignored. */
function fromV2(parameters: URLSearchParams): URLSearchParams | WriteAnswer {
  const precision = parameters.get('precision') || 'ns';
  if (!V2_PRECISIONS.includes(precision)) {
    return { status: 400, message: `invalid precision "${precision}" (use ns, us, ms or s)` };
  }
  const bucket = parameters.get('bucket') ?? '';
  const [db = '', ...rp] = bucket.split('/');
  if (db !== '') return new URLSearchParams({ db, rp: rp.join('/'), precision });
  const fault =
    bucket === ''
      ? 'is missing a slash; not in "database/retention-policy" format'
      : 'is in db/rp form but has an empty database';
  return { status: 404, message: `bucket name "${bucket}" ${fault}` };
}

/** Who knows where a point belongs says so; all others may write to any store of a group. */
export function storeFor(
  parameters: URLSearchParams,
  { engine, shared }: Pick<StoreAppDeps, 'engine' | 'shared'>,
): Pick<Engine, 'write'> {
  return parameters.get('own') === 'true' ? engine : (shared?.group ?? engine);
}

/** What the query string asks for, or the answer when it makes no sense, or the sender may not write. */
export function targetOf(parameters: URLSearchParams, identity: Identity): WriteTarget | WriteAnswer {
  const database = parameters.get('db') ?? '';
  if (database === '') return { status: 400, message: 'database is required' };
  if (!mayDo(identity, 'write')) {
    const message = `"${identity.username}" user is not authorized to write to database "${database}"`;
    return { status: 403, message };
  }
  const precision = parameters.get('precision') || 'n';
  const stampUnitNs = unitNs(precision);
  if (stampUnitNs === undefined) {
    return { status: 400, message: `invalid precision "${precision}" (use n, u, ms, s, m or h)` };
  }
  return { database, policy: parameters.get('rp') || undefined, stampUnitNs };
}

/** The answer when there is no such database or policy. */
function refusalOf(engine: Pick<Engine, 'database'>, { database, policy }: WriteTarget): WriteAnswer | undefined {
  const found = engine.database(database);
  if (found === undefined) return { status: 404, message: `database not found: "${database}"` };
  const home = policy === undefined ? found.defaultPolicy : found.policy(policy);
  if (home !== undefined) return undefined;
  // influxd's status, for which senders keep the points: the policy can be made, or another one the default.
  return { status: 500, message: `retention policy not found: ${policy ?? 'there is no default'}` };
}

/** The response to a write that does not pass through the HTTP server. Never rejects. */
export async function writeTo(
  store: Pick<Engine, 'write'>,
  request: WriteRequest,
  { engine, log }: Pick<StoreAppDeps, 'engine' | 'log'>,
): Promise<WriteAnswer> {
  try {
    return refusalOf(engine, request) ?? answerTo(await store.write(request));
  } catch (error) {
    const status = statusOf(error);
    if (status >= 500) log.error({ err: error }, 'write failed');
    return { status, message: messageFor(error) };
  }
}

/** In influxd's words, which clients match: `partial write` means that the good points are stored. */
export function answerTo({ stored, malformed, dropped, dropReason, fencedBy }: WriteOutcome): WriteAnswer {
  if (fencedBy !== undefined) {
    return { status: 409, message: `stale fencing token; the highest seen is ${fencedBy}`, code: 'FENCED' };
  }
  if (dropped > 0) {
    // influxd omits malformed lines here. It accepts invalid UTF-8, though, so senders do not expect to lose those.
    const reasons = [dropReason, ...malformed.filter((fault) => fault.endsWith(INVALID_UTF8))];
    return { status: 400, message: `partial write: ${reasons.join('\n')} dropped=${dropped}` };
  }
  if (malformed.length === 0) return { status: 204 };
  const lines = malformed.join('\n');
  return { status: 400, message: stored > 0 ? `partial write: ${lines} dropped=0` : lines };
}

function send(reply: FastifyReply, { status, message, code }: WriteAnswer): FastifyReply {
  return message === undefined ? reply.code(status).send() : sendError(reply, status, message, code);
}

function fenceOf(request: FastifyRequest): FencingToken | undefined {
  const header = request.headers[FENCE_HEADER];
  if (header === undefined) return undefined;
  const fence = parseFence(String(header));
  if (fence === undefined) throw new BodyError(400, `${FENCE_HEADER} must be scope:token`);
  return fence;
}
