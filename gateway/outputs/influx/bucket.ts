import { LatticeError } from '../../../core/base/errors/index.ts';
import { HttpClient, type StoreConfig, type StoreDeps } from '../../../core/clients/store-client/index.ts';
import type { Point } from '../../../core/protocol/index.ts';
import type { ReadingBatch } from '../../series/index.ts';
import { addressOf } from '../address.ts';
import {
  type Lines,
  PartialWrites,
  type SendLines,
  writeInBatches,
  writeReadingLines,
} from '../line-protocol/index.ts';
import { querySeries, unexpected, writeVerdict } from '../responses.ts';
import type { QuerySeries, Rewrites, TimeSeriesStore, WriteResult } from '../types.ts';

/** The driver of InfluxDB 2 and 3. It writes through the v2 API, which npm `influx` lacks; queries are InfluxQL. */
export class InfluxBucket implements TimeSeriesStore {
  readonly name: string;
  readonly #target: { bucket: string; org?: string };
  readonly #http: HttpClient;
  readonly #partial: PartialWrites;

  constructor(config: StoreConfig, bucket: string, deps: StoreDeps) {
    this.name = `influx ${addressOf(config.url)}/${bucket}`;
    this.#target = { ...(config.org !== undefined && { org: config.org }), bucket };
    this.#http = new HttpClient(config, deps);
    this.#partial = new PartialWrites(this.#http, bucket);
  }

  write(points: readonly Point[], signal?: AbortSignal): Promise<WriteResult> {
    return writeInBatches(points, (lines) => this.#send(lines, signal));
  }

  writeReadings(batch: ReadingBatch, indexes: ArrayLike<number>, signal?: AbortSignal): Promise<WriteResult> {
    return writeReadingLines(batch, indexes, (lines) => this.#send(lines, signal));
  }

  async query(statement: string, signal?: AbortSignal): Promise<QuerySeries[]> {
    const request = {
      method: 'POST',
      path: '/query',
      parameters: { db: this.#target.bucket, epoch: 'ms' },
      contentType: 'application/x-www-form-urlencoded',
      body: new URLSearchParams({ q: statement }).toString(),
    } as const;
    return querySeries(await this.#http.send(request, signal));
  }

  async ping(signal?: AbortSignal): Promise<void> {
    const answer = await this.#http.send({ method: 'GET', path: '/ping' }, signal);
    // InfluxDB 3 answers 200, and 2 answers 204.
    if (answer.status >= 300) throw unexpected(answer);
  }

  /** Writes no test point: the token may be write-only, and there is no DROP SERIES to clean up with. */
  async probe(): Promise<Rewrites> {
    return 'unknown';
  }

  /** Does nothing: the operator creates the bucket and chooses its retention. */
  async ensureDatabase(): Promise<void> {}

  async close(): Promise<void> {
    this.#http.close();
  }

  async #send(lines: Lines, signal: AbortSignal | undefined): ReturnType<SendLines> {
    const request = {
      method: 'POST',
      path: '/api/v2/write',
      parameters: { ...this.#target, precision: 'ns' },
      contentType: 'text/plain; charset=utf-8',
      body: lines.bytes,
    } as const;
    const answer = await this.#http.send(request, signal);
    const verdict = writeVerdict(answer, lines.count);
    if (verdict.type === 'noDatabase')
      throw new LatticeError('STORE_MISCONFIGURED', `The store has no database ${this.#target.bucket}.`);
    if (verdict.type === 'stored') return undefined;
    return (await this.#partial.resend(lines, answer, signal)) ?? verdict.reason;
  }
}
