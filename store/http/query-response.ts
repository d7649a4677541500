import type { OutgoingHttpHeaders } from 'node:http';
import { constants, crc32, deflateRawSync, gzipSync } from 'node:zlib';
import type { FastifyReply } from 'fastify';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { type RunningQueries, type RunningQuery, timedOut } from '../influxql/index.ts';

/** A response shorter than this is sent whole, so that its status and headers can depend on the outcome. */
const WHOLE_BYTES_MAX = 1024 * 1024;
const WRITE_BYTES_MIN = 64 * 1024;
/** The largest socket write: small enough that a slow client still shows progress. */
const WRITE_BYTES_MAX = 128 * 1024;
/** A query is aborted if its client reads nothing for this long. */
export const STALL_MS = 30_000;
/** How long a stopped query's client has to read the error. */
const ERROR_GRACE_MS = 2_000;
/** A body that fits TCP's initial window of ten packets (RFC 6928) gains nothing from compression. */
const GZIP_BYTES_MIN = 14_000;
/** The fastest gzip level; higher ones barely shrink numbers and take several times as long. */
const GZIP = { level: constants.Z_BEST_SPEED };
/** The gzip header (RFC 1952): deflate, no flags, no time, any system. */
const GZIP_HEADER = Buffer.from('1f8b08000000000000ff', 'hex');

export interface ResponseDeps {
  running: RunningQueries;
  query: RunningQuery;
  clock: Clock;
  /** Monotonic time of the query's timeout. */
  deadlineMs: number;
}

/** Streams a query's response with backpressure. Buffered bytes count against the memory budget. */
export class QueryResponse {
  readonly #reply: FastifyReply;
  readonly #deps: ResponseDeps;
  #isGzip: boolean;
  #parts: Buffer[] = [];
  #bytes = 0;
  #heldBytes = 0;
  #sentBytes = 0;
  #checksum = 0;

  constructor(reply: FastifyReply, deps: ResponseDeps) {
    this.#reply = reply;
    this.#deps = deps;
    this.#isGzip = /\bgzip\b/.test(String(reply.request.headers['accept-encoding'] ?? ''));
  }

  get hasBegun(): boolean {
    return this.#reply.raw.headersSent;
  }

  add(text: string): void {
    if (text === '') return;
    const part = Buffer.from(text);
    this.#parts.push(part);
    this.#bytes += part.length;
  }

  /** Sends the buffer once it is large enough, and waits for the client. Throws QUERY_LIMIT or STORE_BUSY. */
  async flush(): Promise<void> {
    const { running, query } = this.#deps;
    this.#hold();
    if (this.#bytes < (this.hasBegun ? WRITE_BYTES_MIN : WHOLE_BYTES_MAX)) return;
    while (this.#bytes > 0) {
      const bytes = this.#take();
      if (!(await this.#write(bytes))) running.stop(query, this.#stallError());
      if (query.stopped !== undefined) throw query.stopped;
    }
    this.#hold();
  }

  /**
   * Sends the rest. The `late` headers become trailers if the body has begun. `isBroken` closes the connection mid-body, which
   * every HTTP client reports as an error. Never rejects.
   */
  async end(late: Record<string, string>, isBroken: boolean): Promise<void> {
    const { raw } = this.#reply;
    let rest: Buffer = Buffer.concat(this.#parts);
    this.#parts = [];
    if (this.hasBegun) {
      raw.addTrailers(late);
      if (this.#isGzip) rest = Buffer.concat([this.#deflate(rest), ...(isBroken ? [] : [this.#gzipEnd()])]);
    } else {
      this.#isGzip &&= rest.length >= GZIP_BYTES_MIN;
      if (this.#isGzip) rest = gzipSync(rest, GZIP);
      this.#reply.headers(late).header('content-length', rest.length);
      this.#begin();
    }
    let isSent = true;
    for (; isSent && rest.length > WRITE_BYTES_MAX; rest = rest.subarray(WRITE_BYTES_MAX)) {
      isSent = await this.#write(rest.subarray(0, WRITE_BYTES_MAX));
    }
    isSent &&= await this.#write(rest, !isBroken);
    if (isBroken || !isSent) raw.destroy();
  }

  #hold(): void {
    this.#deps.running.hold(this.#deps.query, this.#bytes - this.#heldBytes);
    this.#heldBytes = this.#bytes;
  }

  /** Returns the next bytes for the socket. The first call sends the headers. */
  #take(): Buffer {
    const all = this.#parts.length === 1 ? (this.#parts[0] as Buffer) : Buffer.concat(this.#parts);
    const bytes = all.subarray(0, WRITE_BYTES_MAX);
    this.#bytes -= bytes.length;
    this.#parts = this.#bytes === 0 ? [] : [all.subarray(bytes.length)];
    if (this.hasBegun) return this.#isGzip ? this.#deflate(bytes) : bytes;
    this.#begin();
    return this.#isGzip ? Buffer.concat([GZIP_HEADER, this.#deflate(bytes)]) : bytes;
  }

  #begin(): void {
    const reply = this.#reply.hijack();
    if (this.#isGzip) reply.header('content-encoding', 'gzip').header('vary', 'accept-encoding');
    reply.raw.writeHead(200, reply.getHeaders() as OutgoingHttpHeaders);
  }

  /** Sync-flushed blocks concatenate into one stream, so no compressor is kept between writes. */
  #deflate(bytes: Buffer): Buffer {
    if (bytes.length === 0) return bytes;
    this.#checksum = crc32(bytes, this.#checksum);
    this.#sentBytes += bytes.length;
    return deflateRawSync(bytes, { ...GZIP, finishFlush: constants.Z_SYNC_FLUSH });
  }

  /** The gzip trailer: an empty last block, the CRC and the length. */
  #gzipEnd(): Buffer {
    const end = Buffer.from('03000000000000000000', 'hex');
    end.writeUInt32LE(this.#checksum, 2);
    end.writeUInt32LE(this.#sentBytes % 2 ** 32, 6);
    return end;
  }

  /** Resolves true when the socket accepts the bytes, or false on a timeout or stop. */
  #write(bytes: Buffer, isLast = false): Promise<boolean> {
    const { query, clock, deadlineMs } = this.#deps;
    const { raw } = this.#reply;
    if (raw.destroyed) return Promise.resolve(false);
    const leftMs = query.stopped === undefined ? deadlineMs - clock.monotonicMs() : 0;
    return new Promise((resolve) => {
      const settle = (isSent: boolean): void => {
        timer.cancel();
        if (query.wake === abort) query.wake = undefined;
        resolve(isSent);
      };
      const abort = (): void => settle(false);
      const timer = clock.setTimer(Math.min(STALL_MS, Math.max(leftMs, ERROR_GRACE_MS)), abort);
      query.wake = abort;
      if (isLast) raw.end(bytes, () => settle(true));
      else raw.write(bytes, (error) => settle(!error));
    });
  }

  #stallError(): LatticeError | undefined {
    const { clock, deadlineMs } = this.#deps;
    if (this.#reply.request.socket.destroyed) return undefined;
    if (clock.monotonicMs() >= deadlineMs) return timedOut();
    return new LatticeError('QUERY_LIMIT', `the client read nothing for ${STALL_MS / 1_000} s`);
  }
}
