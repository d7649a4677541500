import { Readable } from 'node:stream';
import { constants, createGzip, gzipSync } from 'node:zlib';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { Clock } from '../../core/time/index.ts';
import {
  executeStatement,
  isReadOnly,
  parseQuery,
  type QueryContext,
  RunningQueries,
  type Statement,
} from '../influxql/index.ts';
import { authenticate, mayDo } from './auth.ts';
import { BodyRoom } from './body-room.ts';
import { chunksOf, type NumberedResult } from './chunks.ts';
import { CsvEncoder } from './csv.ts';
import type { StoreAppDeps } from './deps.ts';
import { messageFor, sendError, statusOf } from './errors.ts';
import { JsonEncoder } from './json.ts';
import { FORM_TYPE, parametersOf, unitNs } from './parameters.ts';

const NS_PER_MS = 1_000_000n;
/** influxd's DefaultChunkSize. */
const CHUNK_ROWS = 10_000;
const FORM_BYTES_MAX = 1024 * 1024;
const FORMS_BYTES_MAX = 16 * FORM_BYTES_MAX;

/**
 * GET or POST /query?q=&db=&rp=&epoch=&pretty=&chunked=&chunk_size=: one or several statements of InfluxQL, answered in
 * JSON or, by `Accept: application/csv`, in CSV. A text that cannot be parsed is a 400; a statement that fails has its
 * error in its own result, as with influxd. Unless it is chunked, the header x-lattice-rows-read says how many rows were read of
 * the readings and of their rollups.
 *
 * A store of a group answers for all of them. `own=true` asks for what it has itself, and `partial=true` for an answer even when some part of
 * the data cannot be reached.
 */
export function queryRoutes(app: FastifyInstance, deps: StoreAppDeps): void {
  const running = new RunningQueries();
  const answer = async (request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> => {
    const parameters = parametersOf(request, formOf(request));
    const identity = await authenticate(deps.authenticator, request, reply, parameters);
    if (identity === undefined) return reply;
    const text = parameters.get('q') ?? '';
    if (text.trim() === '') return sendError(reply, 400, 'missing required parameter "q"');
    const statements = parseQuery(text);
    if (!mayDo(identity, 'write') && !statements.every(isReadOnly)) {
      return sendError(reply, 403, `"${identity.username}" has read-only access`);
    }
    const encoder = encoderFor(request, parameters);
    const results = resultsOf(statements, text, parameters, { deps, running, request, reply });
    reply.type(encoder.contentType);
    if (parameters.get('chunked') === 'true') {
      const asked = Number.parseInt(parameters.get('chunk_size') ?? '', 10);
      return sendPacked(request, reply, encodeChunks(results, encoder, asked > 0 ? asked : CHUNK_ROWS));
    }
    const all: NumberedResult[] = [];
    for await (const result of results) all.push(result);
    return sendPacked(request, reply, await encodeInTurns(encoder, all, deps.clock));
  };
  app.get('/query', answer);
  // Accounts may be in the body, so that anybody can send one.
  const room = new BodyRoom(FORMS_BYTES_MAX);
  app.post('/query', { bodyLimit: FORM_BYTES_MAX, onRequest: room.hook(FORM_BYTES_MAX) }, answer);
}

interface Surroundings {
  deps: StoreAppDeps;
  running: RunningQueries;
  request: FastifyRequest;
  reply: FastifyReply;
}

/** Runs the statements one after the other. What follows one that fails may count on it, so it is not run. */
async function* resultsOf(
  statements: readonly Statement[],
  text: string,
  parameters: URLSearchParams,
  { deps, running, request, reply }: Surroundings,
): AsyncGenerator<NumberedResult> {
  const { clock, engine, limits, authenticator } = deps;
  const group = parameters.get('own') === 'true' ? undefined : deps.shared?.group;
  const allowsParts = parameters.get('partial') === 'true';
  const query = running.start(text, parameters.get('db') ?? '', clock.monotonicMs());
  // A dashboard that gave up asks again, and must not find the store busy with what nobody waits for.
  reply.raw.once('close', () => {
    query.isKilled = true;
  });
  let hasFailed = false;
  try {
    for (const [statementId, statement] of statements.entries()) {
      if (hasFailed) {
        yield { statementId, result: { error: 'not executed' } };
        continue;
      }
      try {
        const context: QueryContext = {
          engine,
          database: parameters.get('db') || undefined,
          policy: parameters.get('rp') || undefined,
          nowNs: BigInt(Math.round(clock.wallMs())) * NS_PER_MS,
          limits,
          pause,
          monotonicMs: () => clock.monotonicMs(),
          running,
          query,
          accounts: [...authenticator.directory.users.values()],
        };
        const result = await (group === undefined
          ? executeStatement(statement, context)
          : group.execute(statement, context, allowsParts));
        yield { statementId, result };
      } catch (error) {
        if (statusOf(error) >= 500) request.log.error({ err: error }, 'statement failed');
        hasFailed = true;
        yield { statementId, result: { error: messageFor(error) } };
      }
    }
  } finally {
    running.end(query);
    // An answer in chunks has begun by now.
    if (!reply.raw.headersSent) reply.header('x-lattice-rows-read', textOf(query.rowsRead));
  }
}

/** `readings=120, 1m=0, 1h=8760` */
function textOf(rowsRead: Readonly<Record<string, number>>): string {
  return Object.entries(rowsRead)
    .map(([source, rows]) => `${source}=${rows}`)
    .join(', ');
}

interface Encoder {
  contentType: string;
  encode(results: readonly NumberedResult[]): string;
  /** The same text, piece by piece. */
  pieces(results: readonly NumberedResult[]): Iterable<string>;
}

const pause = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const TURN_MS = 10;

/** A million rows take seconds, and others are answered meanwhile. */
async function encodeInTurns(
  encoder: Encoder,
  results: readonly NumberedResult[],
  clock: Pick<Clock, 'monotonicMs'>,
): Promise<string> {
  let text = '';
  let turnEndMs = clock.monotonicMs() + TURN_MS;
  for (const piece of encoder.pieces(results)) {
    text += piece;
    if (clock.monotonicMs() < turnEndMs) continue;
    await pause();
    turnEndMs = clock.monotonicMs() + TURN_MS;
  }
  return text;
}

function encoderFor(request: FastifyRequest, parameters: URLSearchParams): Encoder {
  const epoch = parameters.get('epoch') || undefined;
  // influxd takes any unknown unit for ns.
  const epochUnitNs = epoch === undefined ? undefined : (unitNs(epoch) ?? 1n);
  const { accept } = request.headers;
  if (accept === 'application/csv' || accept === 'text/csv') return new CsvEncoder(epochUnitNs);
  return new JsonEncoder({ epochUnitNs, isPretty: parameters.get('pretty') === 'true' });
}

async function* encodeChunks(
  results: AsyncIterable<NumberedResult>,
  encoder: Encoder,
  rowsMax: number,
): AsyncGenerator<string> {
  for await (const result of results) for (const chunk of chunksOf(result, rowsMax)) yield encoder.encode([chunk]);
}

/** What fits into the ten packets that a server sends at once (RFC 6928) arrives no sooner when it is packed, and has to be unpacked. */
const PACK_BYTES_MIN = 14_000;
/** Up to here it takes about a millisecond at once, and several with streams. */
const PACK_AT_ONCE_BYTES_MAX = 256 * 1024;
/** Numbers hardly get any smaller with more, which takes several times as long. */
const PACKING = { level: constants.Z_BEST_SPEED };

function sendPacked(request: FastifyRequest, reply: FastifyReply, body: string | AsyncGenerator<string>): FastifyReply {
  const isSmall = typeof body === 'string' && body.length < PACK_BYTES_MIN;
  const isPacked = !isSmall && /\bgzip\b/.test(String(request.headers['accept-encoding'] ?? ''));
  // Bytes, since Fastify goes through a string twice: once for its length and once to send it.
  if (!isPacked) return reply.send(typeof body === 'string' ? Buffer.from(body) : Readable.from(body));
  reply.header('content-encoding', 'gzip').header('vary', 'accept-encoding');
  if (typeof body === 'string' && body.length <= PACK_AT_ONCE_BYTES_MAX) {
    return reply.send(gzipSync(body, PACKING));
  }
  // A client of a chunked answer works on each chunk when it comes.
  const gzip = createGzip(typeof body === 'string' ? PACKING : { ...PACKING, flush: constants.Z_SYNC_FLUSH });
  const source = Readable.from(typeof body === 'string' ? [body] : body);
  source.on('error', (error) => gzip.destroy(error));
  gzip.on('close', () => source.destroy());
  return reply.send(source.pipe(gzip));
}

function formOf(request: FastifyRequest): Buffer | undefined {
  const isForm = request.headers['content-type'] === FORM_TYPE;
  return isForm && Buffer.isBuffer(request.body) ? request.body : undefined;
}
