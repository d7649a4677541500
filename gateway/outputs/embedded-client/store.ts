import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock, Span } from '../../../core/base/time/index.ts';
import {
  type Answer,
  authorizationOf,
  HttpClient,
  LOST_HOURS_PATH,
  localStoreAt,
  lostHoursSchema,
  outputOf,
  quoteIdentifier,
  ROLLUPS_PATH,
  type RollupOutcome,
  type RollupRequest,
  readDays,
  requestScan,
  rollupResponseSchema,
  type ScanPage,
  type ScanRequest,
  type SettledLosses,
  type StoreConfig,
  type StoreDays,
  type StoreDeps,
  storeDamageSchema,
  WATCH_PATH,
  type WatchRequest,
  type WatchResponse,
  type WriteDeferral,
  watchResponseSchema,
} from '../../../core/clients/store-client/index.ts';
import {
  ERASE_PATH,
  type EraseRequest,
  type EraseResponse,
  eraseResponseSchema,
  MOVE_PATH,
  type MoveStep,
  type MoveStepRequest,
  moveStepSchema,
} from '../../../core/history/index.ts';
import { FENCE_HEADER, type FencingToken, formatFence, type Point } from '../../../core/protocol/index.ts';
import type { ReadingBatch } from '../../series/index.ts';
import { addressOf } from '../address.ts';
import { exactSeries } from '../exact-series.ts';
import { type Lines, writeInBatches, writeReadingLines } from '../line-protocol/index.ts';
import { probeByQuery } from '../probe.ts';
import type { ExactSeries, RepairSide, RepairWriteOptions } from '../repair/index.ts';
import { querySeries, startedMsIn, usageIn, writeVerdict } from '../responses.ts';
import type { FencedStore, FencedWriteOptions, QuerySeries, Rewrites, StoreUsage, WriteResult } from '../types.ts';
import { rowsOf } from './rows.ts';

/** The same limit as for a line protocol request. */
const ROWS_MAX = 10_000;
const NOT_SENT = Symbol('not sent');

/**
 * The driver of the embedded store: line protocol and InfluxQL over HTTP. Since that is InfluxDB's API, it also serves an InfluxDB.
 * A store in this process gets readings as rows of numbers.
 */
export class EmbeddedStoreClient implements FencedStore, RepairSide {
  readonly name: string;
  readonly database: string;
  readonly #config: StoreConfig;
  readonly #http: HttpClient;
  /** Separate connections for writes. The store uses its faster write handler only until a connection carries another kind of request. */
  readonly #writes: HttpClient;
  readonly #clock: Clock;
  /** Query parameters that restrict a group member to its own data. */
  readonly #own: Record<string, string>;

  /** With `member`, the client addresses only that member of a store group instead of the whole group. */
  constructor(config: StoreConfig, deps: StoreDeps, member?: string) {
    this.name = `embedded ${member ?? addressOf(config.url)}/${config.database}`;
    this.#own = member === undefined ? {} : { own: 'true' };
    this.database = config.database;
    this.#config = config;
    this.#http = new HttpClient(config, deps);
    this.#writes = new HttpClient(config, deps);
    this.#clock = deps.clock;
  }

  get deferral(): WriteDeferral | undefined {
    return localStoreAt(this.#config.url)?.deferral;
  }

  write(points: readonly Point[], signal?: AbortSignal): Promise<WriteResult> {
    return writeInBatches(points, (lines) => this.#send(lines, { signal }));
  }

  async writeReadings(batch: ReadingBatch, indexes: ArrayLike<number>, signal?: AbortSignal): Promise<WriteResult> {
    const rejected: WriteResult['rejected'] = [];
    const write = async (from: number, to: number): Promise<void> => {
      const reason = await this.#judge(() => this.#sendRows(batch, indexes, from, to, signal), to - from);
      if (reason === undefined) return;
      if (reason === NOT_SENT) {
        const part = Array.from({ length: to - from }, (_, at) => indexes[from + at] as number);
        const result = await writeReadingLines(batch, part, (lines) => this.#send(lines, { signal }));
        for (const one of result.rejected) rejected.push({ ...one, index: from + one.index });
      } else if (to - from === 1) rejected.push({ index: from, reason });
      else {
        // The store does not identify the rejected points, so bisect; see writeInBatches.
        const middle = (from + to) >> 1;
        await write(from, middle);
        await write(middle, to);
      }
    };
    for (let from = 0; from < indexes.length; from += ROWS_MAX)
      await write(from, Math.min(indexes.length, from + ROWS_MAX));
    return { rejected };
  }

  writeFenced(
    fence: FencingToken | undefined,
    points: readonly Point[],
    options: FencedWriteOptions = {},
  ): Promise<WriteResult> {
    return this.writeTo(points, { ...options, fence });
  }

  writeTo(points: readonly Point[], options: RepairWriteOptions): Promise<WriteResult> {
    return writeInBatches(points, (lines) => this.#send(lines, options));
  }

  async usage(signal?: AbortSignal): Promise<StoreUsage> {
    return usageIn(await this.#http.send({ method: 'GET', path: '/health' }, signal));
  }

  async query(statement: string, signal?: AbortSignal): Promise<QuerySeries[]> {
    const measurement = /^(?:DELETE|DROP SERIES) FROM "(\w+)"/.exec(statement)?.[1];
    if (measurement && outputOf(this.#config).deletes === 'readings') await this.#keepIndexed(measurement, signal);
    return querySeries(await this.#post({ q: statement, db: this.database, epoch: 'ms' }, signal));
  }

  async scan(request: Omit<ScanRequest, 'database'>, signal?: AbortSignal): Promise<ScanPage | undefined> {
    if (!outputOf(this.#config).isEmbedded) return undefined;
    const whole = { ...request, database: this.database, isOwn: 'own' in this.#own };
    return requestScan(whole, (sent) => this.#http.exchange(sent, signal));
  }

  async readExact(statement: string, signal?: AbortSignal, onWarning?: () => void): Promise<ExactSeries[]> {
    const answer = await this.#post({ q: statement, db: this.database }, signal);
    // Stored text cannot match, since JSON escapes its quotes.
    if (onWarning && answer.body.includes('"messages":[')) onWarning();
    return exactSeries(answer);
  }

  async days(rp: string, measurement: string, signal: AbortSignal): Promise<StoreDays | undefined> {
    if (!outputOf(this.#config).isEmbedded) return undefined;
    const days = await readDays(this.#http, { db: this.database, rp, measurement, hash: 'true' }, signal);
    // A member of a group of replicated stores summarizes only the data that it holds itself. Discard its summaries unless this client is
    // also limited to that member's data (`own`).
    return days?.member && !this.#own['own'] ? undefined : days;
  }

  check(): Promise<unknown> {
    return this.#http.send({ method: 'POST', path: '/store/check' });
  }

  async settledLosses(signal?: AbortSignal): Promise<SettledLosses | undefined> {
    if (!outputOf(this.#config).isEmbedded) return undefined;
    const path = `/store/damage?${new URLSearchParams({ db: this.database })}`;
    const { status, body } = await this.#http.send({ method: 'GET', path }, signal);
    if (status >= 429) throw new LatticeError('STORE_UNREACHABLE', `The store returned HTTP ${status}.`);
    return tryParseJson(body, storeDamageSchema)?.settled;
  }

  async lostHours(copied: Span[], list: 'lost' | 'doubted', signal: AbortSignal): Promise<Span[]> {
    const path = `${LOST_HOURS_PATH}?${new URLSearchParams({ db: this.database, list })}`;
    const { body } = await this.#http.send({ method: 'POST', path, body: JSON.stringify(copied) }, signal);
    return tryParseJson(body, lostHoursSchema) ?? [];
  }

  async startedMs(signal?: AbortSignal): Promise<number | undefined> {
    return startedMsIn(await this.#http.send({ method: 'GET', path: '/health' }, signal));
  }

  /** Makes the store compute its own rollups. Undefined if it cannot, as with InfluxDB. */
  async rollUp(
    request: () => RollupRequest,
    signal?: AbortSignal,
    progress?: (done: number, total: number, what: string) => void,
  ): Promise<RollupOutcome | undefined> {
    for (;;) {
      const sent = { method: 'POST', path: ROLLUPS_PATH, body: JSON.stringify(request()) } as const;
      const { status, body } = await this.#http.send(sent, signal);
      if (status >= 500 || status === 429)
        throw new LatticeError('STORE_UNREACHABLE', `${this.name} returned HTTP ${status}.`);
      const response = status === 200 ? tryParseJson(body, rollupResponseSchema) : undefined;
      if (response === undefined || 'minutes' in response) return response;
      if ('error' in response) throw new LatticeError('STORE_REJECTED', `${this.name}: ${response.error}`);
      if (response.progress !== undefined) progress?.(...response.progress);
    }
  }

  async erase(request: Omit<EraseRequest, 'database'>, signal?: AbortSignal): Promise<EraseResponse> {
    const body = JSON.stringify({ ...request, database: this.database });
    const answer = await this.#http.send({ method: 'POST', path: ERASE_PATH, body }, signal);
    const response = answer.status === 200 ? tryParseJson(answer.body, eraseResponseSchema) : undefined;
    if (response !== undefined) return response;
    throw new LatticeError('STORE_UNREACHABLE', `${this.name} returned HTTP ${answer.status}.`);
  }

  /** Undefined if the store cannot move this history itself: it is InfluxDB, or it refuses the new name. */
  async move(request: Omit<MoveStepRequest, 'database'>, signal?: AbortSignal): Promise<MoveStep | undefined> {
    if (!outputOf(this.#config).isEmbedded) return undefined;
    const sent = JSON.stringify({ ...request, database: this.database });
    const { status, body } = await this.#http.send({ method: 'POST', path: MOVE_PATH, body: sent }, signal);
    if (status === 400 || status === 404) return undefined;
    if (status === 200) return tryParseJson(body, moveStepSchema);
    throw new LatticeError('STORE_UNREACHABLE', `${this.name} returned HTTP ${status}.`);
  }

  noteComplete(signal?: AbortSignal): Promise<void> {
    return this.#tell('complete', {}, signal);
  }

  async watch(request: Omit<WatchRequest, 'database'>, signal?: AbortSignal): Promise<WatchResponse> {
    const sent = JSON.stringify({ ...request, database: this.database });
    const { status, body } = await this.#http.send({ method: 'POST', path: WATCH_PATH, body: sent }, signal);
    const response = status === 200 ? tryParseJson(body, watchResponseSchema) : undefined;
    if (response !== undefined) return response;
    const code = status >= 500 || status === 429 ? 'STORE_UNREACHABLE' : 'STORE_NOT_FOUND';
    throw new LatticeError(code, `${this.name} returned HTTP ${status}.`);
  }

  /** Tells this member of a store group which members are missing readings that the gateway still buffers for them. */
  noteBehind(members: readonly string[]): Promise<void> {
    return this.#tell('behind', { members });
  }

  async ping(signal?: AbortSignal): Promise<void> {
    const { status } = await this.#http.send({ method: 'GET', path: '/ping' }, signal);
    if (status !== 204) throw new LatticeError('STORE_UNREACHABLE', `The store returned HTTP ${status} to a ping.`);
  }

  probe(signal?: AbortSignal): Promise<Rewrites> {
    return probeByQuery(this, this.#clock, signal);
  }

  async ensureDatabase(): Promise<void> {
    querySeries(await this.#post({ q: `CREATE DATABASE ${quoteIdentifier(this.database)}` }));
  }

  async close(): Promise<void> {
    this.#http.close();
    this.#writes.close();
  }

  /**
   * InfluxDB 1.6 can hide a measurement's newer series once all older ones are deleted. To prevent that, this adds a permanent, empty
   * series: InfluxDB indexes the point's series before it rejects the invalid field `time`. The point is dated 2258, so its shard does not
   * expire.
   */
  async #keepIndexed(measurement: string, signal?: AbortSignal): Promise<void> {
    const body = `${measurement} time=1 9100000000000000000`;
    await this.#http.send({ method: 'POST', path: '/write', parameters: { db: this.database }, body }, signal);
  }

  #send(
    lines: Lines,
    options: Omit<RepairWriteOptions, 'signal'> & { signal?: AbortSignal | undefined },
  ): Promise<string | undefined> {
    const { signal, policy, fence } = options;
    const request = {
      method: 'POST',
      path: '/write',
      parameters: { ...this.#own, db: this.database, precision: 'ns', ...(policy !== undefined && { rp: policy }) },
      contentType: 'text/plain; charset=utf-8',
      headers: fence === undefined ? {} : { [FENCE_HEADER]: formatFence(fence) },
      body: lines.bytes,
    } as const;
    return this.#judge<never>(() => (fence ? this.#http : this.#writes).send(request, signal), lines.count);
  }

  /** Writes readings as binary rows. Returns NOT_SENT if the store is in another process, or the readings need line protocol. */
  async #sendRows(
    batch: ReadingBatch,
    indexes: ArrayLike<number>,
    from: number,
    to: number,
    signal: AbortSignal | undefined,
  ): Promise<Answer | typeof NOT_SENT> {
    const store = localStoreAt(this.#config.url);
    if (store === undefined) return NOT_SENT;
    store.assertRoom();
    return this.#http.limit(async () => {
      const rows = rowsOf(store, batch, indexes, from, to);
      if (rows === undefined) return NOT_SENT;
      const { authorization } = authorizationOf(this.#config);
      const parameters = { ...this.#own, db: this.database };
      return { ...(await store.write({ ...rows, authorization, parameters })), isFromInflux: true };
    }, signal);
  }

  /** Sends a write, and retries once after creating a missing database. Resolves with the reason if the store rejected points. */
  async #judge<T extends symbol>(
    send: () => Promise<Answer | T>,
    count: number,
    isRetry = false,
  ): Promise<string | T | undefined> {
    const answer = await send();
    if (typeof answer === 'symbol') return answer;
    const verdict = writeVerdict(answer, count);
    if (verdict.type === 'stored') return undefined;
    if (verdict.type === 'refused') return verdict.reason;
    if (isRetry) throw new LatticeError('STORE_UNREACHABLE', `The store has no database ${this.database}.`);
    await this.ensureDatabase();
    return this.#judge(send, count, true);
  }

  async #tell(what: string, body: object, signal?: AbortSignal): Promise<void> {
    const request = { method: 'POST', path: `/store/group/${what}`, body: JSON.stringify(body) } as const;
    const { status } = await this.#http.send(request, signal);
    if (status !== 200) throw new LatticeError('STORE_UNREACHABLE', `${this.name} returned HTTP ${status}.`);
  }

  #post(form: Record<string, string>, signal?: AbortSignal): ReturnType<HttpClient['send']> {
    return this.#http.send(
      {
        method: 'POST',
        path: '/query',
        contentType: 'application/x-www-form-urlencoded',
        body: new URLSearchParams({ ...form, ...this.#own }).toString(),
      },
      signal,
    );
  }
}
