import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { quotasOf } from '../../core/net/http/index.ts';
import { BYTES, isReadOnly, parseQuery } from '../influxql/index.ts';
import { authenticate, mayDo } from './auth.ts';
import { BodyBudget } from './body-budget.ts';
import { CsvEncoder } from './csv.ts';
import type { StoreAppDeps } from './deps.ts';
import type { Encoder } from './encoder.ts';
import { sendError } from './errors.ts';
import { JsonEncoder } from './json.ts';
import { FORM_TYPE, parametersOf, unitNs } from './parameters.ts';
import { isRefusal, QueryRun } from './query-run.ts';
import { Turns } from './turns.ts';

/** Fixed memory overhead per query. */
const REQUEST_BYTES = 32 * 1024;
/** influxd's DefaultChunkSize. */
const CHUNK_ROWS = 10_000;
/** The statements that can delete, expire or overwrite readings, unless they only read. */
const DELETING = /^(drop|delete|alterPolicy|createPolicy|select)/;
const FORM_BYTES_MAX = 1024 * 1024;
const FORMS_BYTES_MAX = 16 * FORM_BYTES_MAX;

/**
 * GET or POST /query?q=&db=&rp=&epoch=&pretty=&chunked=&chunk_size=: runs InfluxQL and responds in JSON, or in CSV for `Accept:
 * application/csv`. As in influxd, a parse error is a 400 and a failed statement has the error in its result. In CSV a failure is
 * an HTTP error, or a broken connection once rows were sent. The x-lattice-rows-read header (a trailer on long responses) counts
 * the raw and rollup rows read.
 *
 * A group member queries the whole group. `own=true` restricts it to local data; `partial=true` tolerates unreachable data.
 */
export function queryRoutes(app: FastifyInstance, deps: StoreAppDeps): void {
  const { running } = deps;
  const turns = new Turns();
  const answer = async (request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> => {
    const parameters = parametersOf(request, formOf(request));
    const identity = await authenticate(deps.authenticator, request, reply, parameters);
    if (identity === undefined) return reply;
    const text = parameters.get('q') ?? '';
    if (text.trim() === '') return sendError(reply, 400, 'missing required parameter "q"');
    const database = parameters.get('db') || undefined;
    const hasPriority = identity.role === 'gateway' || identity.role === 'store';
    const query = running.start(text, database ?? '', deps.clock.monotonicMs(), hasPriority);
    // Cancel on disconnect, so that a dashboard's retry does not compete with its abandoned query.
    const stop = (): void => running.stop(query);
    reply.raw.once('close', stop);
    try {
      running.hold(query, REQUEST_BYTES + text.length * BYTES.character);
      const statements = parseQuery(text);
      if (!mayDo(identity, 'write') && !statements.every(isReadOnly)) {
        return sendError(reply, 403, `"${identity.username}" has read-only access`);
      }
      if (statements.some((each) => DELETING.test(each.type) && !isReadOnly(each)))
        await deps.auditDeletion?.(identity, text, database ?? '');
      const asked = {
        database,
        scope: identity.scope,
        policy: parameters.get('rp') || undefined,
        isOwn: parameters.get('own') === 'true',
        allowsParts: parameters.get('partial') === 'true',
        // The repair job sends no User-Agent, and copies the measurements that SHOW MEASUREMENTS lists, so it must not see the views.
        mayCopy: request.headers['user-agent'] === undefined,
        isGrafanaPanel: request.headers['user-agent']?.startsWith('Grafana/') && !request.headers['fromalert'],
        encoder: encoderFor(request, parameters),
        running,
        query,
        pause: () => turns.wait(query),
      };
      await deps.deferral?.flush();
      await new QueryRun(deps, asked, reply).answer(statements);
      return reply;
    } catch (error) {
      if (isRefusal(error)) running.countRefusal();
      throw error;
    } finally {
      reply.raw.off('close', stop);
      running.end(query);
    }
  };
  const config = { scope: 'filter' } as const;
  app.get('/query', { config }, answer);
  // Limits the memory for POST bodies, which are read before authentication since they may hold the credentials.
  const room = new BodyBudget(quotasOf(app).of('queries', FORMS_BYTES_MAX));
  app.post('/query', { config, bodyLimit: FORM_BYTES_MAX, onRequest: room.hook(FORM_BYTES_MAX) }, answer);
}

function encoderFor(request: FastifyRequest, parameters: URLSearchParams): Encoder {
  const epoch = parameters.get('epoch') || undefined;
  // influxd treats an unknown unit as ns.
  const epochUnitNs = epoch === undefined ? undefined : (unitNs(epoch) ?? 1n);
  const { accept } = request.headers;
  if (accept === 'application/csv' || accept === 'text/csv') return new CsvEncoder(epochUnitNs);
  const asked = Number.parseInt(parameters.get('chunk_size') ?? '', 10);
  const chunkRows = parameters.get('chunked') !== 'true' ? undefined : asked > 0 ? asked : CHUNK_ROWS;
  return new JsonEncoder({ epochUnitNs, isPretty: parameters.get('pretty') === 'true', chunkRows });
}

function formOf(request: FastifyRequest): Buffer | undefined {
  const isForm = request.headers['content-type'] === FORM_TYPE;
  return isForm && Buffer.isBuffer(request.body) ? request.body : undefined;
}
