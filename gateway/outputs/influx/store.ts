import { LatticeError } from '../../../core/errors/index.ts';
import type { Point } from '../../../core/protocol/index.ts';
import { HttpClient, quoteIdentifier, type StoreConfig, type StoreDeps } from '../../../core/store-client/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import { type Lines, writeInBatches } from '../line-protocol/index.ts';
import { probeByQuery } from '../probe.ts';
import { querySeries, unexpected, writeVerdict } from '../responses.ts';
import type { QuerySeries, Rewrites, TimeSeriesStore, WriteResult } from '../types.ts';

/** The InfluxDB driver. It writes through the v2 API if a bucket is configured, otherwise through the 1.x API; queries are InfluxQL. */
export class InfluxStore implements TimeSeriesStore {
  readonly name: string;
  readonly #database: string;
  readonly #isV2: boolean;
  readonly #endpoint: { path: string; parameters: Record<string, string> };
  readonly #http: HttpClient;
  readonly #clock: Clock;

  constructor(config: StoreConfig, deps: StoreDeps) {
    const { bucket, org } = config;
    this.#database = bucket ?? config.database;
    this.name = `influx ${config.url.replace(/\/+$/, '')}/${this.#database}`;
    this.#isV2 = bucket !== undefined;
    this.#endpoint =
      bucket === undefined
        ? { path: '/write', parameters: { db: config.database, precision: 'ns' } }
        : { path: '/api/v2/write', parameters: { ...(org !== undefined && { org }), bucket, precision: 'ns' } };
    this.#http = new HttpClient(this.#isV2 ? config : withBasicAuth(config), deps);
    this.#clock = deps.clock;
  }

  write(points: readonly Point[], signal?: AbortSignal): Promise<WriteResult> {
    return writeInBatches(points, (lines) => this.#send(lines, signal));
  }

  async query(statement: string, signal?: AbortSignal): Promise<QuerySeries[]> {
    const request = {
      method: 'POST',
      path: '/query',
      parameters: { db: this.#database, epoch: 'ms' },
      contentType: 'application/x-www-form-urlencoded',
      body: new URLSearchParams({ q: statement }).toString(),
    } as const;
    return querySeries(await this.#http.send(request, signal));
  }

  async ping(signal?: AbortSignal): Promise<void> {
    const answer = await this.#http.send({ method: 'GET', path: '/ping' }, signal);
    // InfluxDB 3 answers 200, the others 204.
    if (answer.status >= 300) throw unexpected(answer);
  }

  /** A bucket is not probed: its token may be write-only, and InfluxDB 2 and 3 have no DROP SERIES to clean up with. */
  async probe(signal?: AbortSignal): Promise<Rewrites> {
    return this.#isV2 ? 'unknown' : probeByQuery(this, this.#clock, signal);
  }

  /** A bucket is the operator's to create, with its retention. */
  async ensureDatabase(): Promise<void> {
    if (!this.#isV2) await this.query(`CREATE DATABASE ${quoteIdentifier(this.#database)}`);
  }

  async close(): Promise<void> {
    this.#http.close();
  }

  async #send(lines: Lines, signal: AbortSignal | undefined, isRetry = false): Promise<string | undefined> {
    const request = {
      method: 'POST',
      ...this.#endpoint,
      contentType: 'text/plain; charset=utf-8',
      body: lines.bytes,
    } as const;
    const verdict = writeVerdict(await this.#http.send(request, signal), lines.count);
    if (verdict.type === 'stored') return undefined;
    if (verdict.type === 'refused') return verdict.reason;
    if (isRetry) throw new LatticeError('STORE_MISCONFIGURED', `The store has no database ${this.#database}.`);
    await this.ensureDatabase();
    return this.#send(lines, signal, true);
  }
}

/** On the 1.x API a token is the password, under any name. Without credentials, released versions send root:root, as npm `influx` does. */
function withBasicAuth({ token, ...config }: StoreConfig): StoreConfig {
  if (token !== undefined) return { ...config, username: config.username ?? 'token', password: token };
  const isAnonymous = config.username === undefined && new URL(config.url).username === '';
  return isAnonymous ? { ...config, username: 'root', password: 'root' } : config;
}
