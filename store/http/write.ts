import type { FastifyInstance, FastifyReply, FastifyRequest, RouteShorthandOptionsWithHandler } from 'fastify';
import type { Identity } from '../../core/auth/index.ts';
import { codeOf } from '../../core/base/errors/index.ts';
import { INVALID_UTF8 } from '../../core/inputs/line-protocol/index.ts';
import { FENCE_HEADER, type FencingToken, parseFence } from '../../core/protocol/index.ts';
import type { Engine, WriteOutcome, WriteRequest } from '../engine/index.ts';
import { authenticate, mayDo } from './auth.ts';
import { BodyError, unpack } from './body.ts';
import type { BodyBudget } from './body-budget.ts';
import type { StoreAppDeps } from './deps.ts';
import { messageFor, sendError, statusOf, type WriteAnswer } from './errors.ts';
import { parametersOf, unitNs } from './parameters.ts';

export type WriteTarget = Pick<WriteRequest, 'database' | 'policy' | 'stampUnitNs'>;

/**
 * POST /write?db=&rp=&precision= and /api/v2/write?bucket=&precision=. Responds 204 once all lines are synced, or 400 if some
 * were rejected (the rest are stored). With an X-Lattice-Fence header (`scope:token`), a stale token gets 409 and stores nothing;
 * the highest token is as durable as its points.
 */
export function writeRoutes(app: FastifyInstance, deps: StoreAppDeps, room: BodyBudget): void {
  const { engine, authenticator, limits } = deps;
  const writers = new WeakMap<FastifyRequest, Identity>();
  const route = (
    toV1: (parameters: URLSearchParams) => URLSearchParams | WriteAnswer,
  ): RouteShorthandOptionsWithHandler => ({
    // Authenticates before reading the body, so that anonymous clients cannot fill memory.
    onRequest: [
      async (request, reply) => {
        const identity = await authenticate(authenticator, request, reply, parametersOf(request));
        if (identity === undefined) return reply;
        writers.set(request, identity);
      },
      room.hook(limits.bodyBytesMax, (request) => (writers.get(request) as Identity).username),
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

/** Converts /api/v2/write parameters to those of /write. As in InfluxDB 1.8, a bucket is `db` or `db/rp`, and `org` is ignored. */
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

/** The write's destination: the store group, or only this store if the client routes points itself and passes `own=true`. */
export function storeFor(
  parameters: URLSearchParams,
  { engine, shared }: Pick<StoreAppDeps, 'engine' | 'shared'>,
): Pick<Engine, 'write'> {
  return parameters.get('own') === 'true' ? engine : (shared?.group ?? engine);
}

/** The write's target, or an error response for invalid parameters or missing permission. */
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

function refusalOf(engine: Pick<Engine, 'database'>, { database, policy }: WriteTarget): WriteAnswer | undefined {
  const found = engine.database(database);
  if (found === undefined) return { status: 404, message: `database not found: "${database}"` };
  const home = policy === undefined ? found.defaultPolicy : found.policy(policy);
  if (home !== undefined) return undefined;
  // 500 as in influxd, so that senders keep the points and retry once the policy exists.
  return { status: 500, message: `retention policy not found: ${policy ?? 'there is no default'}` };
}

/** Writes without going through the HTTP server. Never rejects. */
export async function writeTo(
  store: Pick<Engine, 'write'>,
  request: WriteRequest,
  { engine, log }: Pick<StoreAppDeps, 'engine' | 'log'>,
): Promise<WriteAnswer> {
  try {
    return refusalOf(engine, request) ?? answerTo(await store.write(request));
  } catch (error) {
    const status = statusOf(error);
    // Log disk errors only at info level: gateways repeat the write for as long as the disk fails, and log the failure themselves.
    if (status >= 500) log[codeOf(error).startsWith('DISK_') ? 'info' : 'error']({ err: error }, 'write failed');
    return { status, message: messageFor(error) };
  }
}

/** Uses influxd's wording, which clients match: `partial write` means that the valid points were stored. */
function answerTo({ stored, malformed, dropped, dropReason, fencedBy }: WriteOutcome): WriteAnswer {
  if (fencedBy !== undefined) {
    return { status: 409, message: `stale fencing token; the highest seen is ${fencedBy}`, code: 'FENCED' };
  }
  if (dropped > 0) {
    // Lists invalid UTF-8 lines too. influxd omits malformed lines here, but it accepts invalid UTF-8, so senders expect no loss.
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
