import { z } from 'zod';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import {
  type Answer,
  HttpClient,
  outputOf,
  type StoreConfig,
  type StoreDeps,
} from '../../../core/clients/store-client/index.ts';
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
import { exportMatch, probePoints, writeTwice } from '../probe.ts';
import { writeVerdict } from '../responses.ts';
import type { QuerySeries, Rewrites, TimeSeriesStore, WriteResult } from '../types.ts';

/** VictoriaMetrics makes writes visible when it flushes, once a second. */
const SHOWN_MS = 1_500;
const LOOKS_MAX = 4;

/**
 * A write-only driver for engines that accept line protocol: VictoriaMetrics, QuestDB, GreptimeDB. Deduplication is left to the
 * engine; `probe` detects it for VictoriaMetrics, which needs `-dedup.minScrapeInterval=1ms`.
 */
export class LineProtocolStore implements TimeSeriesStore {
  readonly name: string;
  readonly #canExport: boolean;
  readonly #database: string;
  readonly #http: HttpClient;
  readonly #partial: PartialWrites;
  readonly #clock: Clock;

  constructor(config: StoreConfig, deps: StoreDeps) {
    this.name = `${config.driver} ${addressOf(config.url)}/${config.database}`;
    this.#canExport = outputOf(config).language === 'metricsql';
    this.#database = config.database;
    this.#http = new HttpClient(config, deps);
    this.#partial = new PartialWrites(this.#http, config.database);
    this.#clock = deps.clock;
  }

  write(points: readonly Point[], signal?: AbortSignal): Promise<WriteResult> {
    return writeInBatches(points, (lines) => this.#send(lines, signal));
  }

  writeReadings(batch: ReadingBatch, indexes: ArrayLike<number>, signal?: AbortSignal): Promise<WriteResult> {
    return writeReadingLines(batch, indexes, (lines) => this.#send(lines, signal));
  }

  query(): Promise<QuerySeries[]> {
    return Promise.reject(new LatticeError('QUERY_UNSUPPORTED', `${this.name} is a write-only output.`));
  }

  /** Sends an empty write, since not all of these engines have /ping. */
  async ping(signal?: AbortSignal): Promise<void> {
    const answer = await this.#post(Buffer.alloc(0), signal);
    // Tolerates HTTP 400, since InfluxDB 3 rejects an empty write.
    if (answer.status !== 400) writeVerdict(answer, 0);
  }

  /** Tests deduplication through VictoriaMetrics' export API. Its cluster's insert nodes and the other engines cannot be tested. */
  async probe(signal?: AbortSignal): Promise<Rewrites> {
    if (!this.#canExport) return 'unknown';
    const twice = probePoints(this.#clock);
    if (!(await writeTwice(this, twice, signal))) return 'unknown';
    let kept = 0;
    for (let look = 0; look < LOOKS_MAX; look++) {
      await delay(this.#clock, SHOWN_MS, signal);
      const before = kept;
      const parameters = { 'match[]': exportMatch(twice) };
      const answer = await this.#http.send({ method: 'GET', path: '/api/v1/export', parameters }, signal);
      if (answer.status !== 200) return 'unknown';
      kept = stampsIn(answer.body);
      if (kept > 1) return 'keeps-both';
      // Concludes that the store deduplicates only if two consecutive exports show a single point, since the second write may
      // appear later.
      if (kept === 1 && before === 1) return 'overwrites';
    }
    return 'unknown';
  }

  /** These engines create databases automatically. */
  async ensureDatabase(): Promise<void> {}

  async close(): Promise<void> {
    this.#http.close();
  }

  #post(body: Buffer, signal: AbortSignal | undefined): Promise<Answer> {
    const request = {
      method: 'POST',
      path: '/write',
      parameters: { db: this.#database, precision: 'ns' },
      contentType: 'text/plain; charset=utf-8',
      body,
    } as const;
    return this.#http.send(request, signal);
  }

  async #send(lines: Lines, signal: AbortSignal | undefined): ReturnType<SendLines> {
    const answer = await this.#post(lines.bytes, signal);
    const verdict = writeVerdict(answer, lines.count);
    if (verdict.type === 'noDatabase') {
      throw new LatticeError('STORE_MISCONFIGURED', `${this.name} has no database ${this.#database}.`);
    }
    if (verdict.type === 'stored') return undefined;
    return (await this.#partial.resend(lines, answer, signal)) ?? verdict.reason;
  }
}

const exportedSchema = z.object({ timestamps: z.array(z.number()) });

/** Counts the points in an NDJSON export. https://docs.victoriametrics.com/#how-to-export-data-in-json-line-format */
function stampsIn(text: string): number {
  const lines = text.split('\n').filter((line) => line !== '');
  return lines.reduce((sum, line) => sum + exportedSchema.parse(JSON.parse(line)).timestamps.length, 0);
}
