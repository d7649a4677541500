import { systemClock as clock } from '../../../core/base/time/index.ts';
import {
  type Bucket,
  createReader,
  HttpClient,
  type MetricRange,
  outputOf,
  type ReadTarget,
  readStoreDamage,
} from '../../../core/clients/store-client/index.ts';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import type { History } from '../model/history.ts';
import { chartMeans } from './chart-means.ts';
import { type Extremes, readExtremes } from './extremes.ts';
import { readTexts, TEXTS_MAX } from './stored-texts.ts';

const QUERY_TIMEOUT_MS = 8_000;
const PING_TIMEOUT_MS = 1_500;

/** Bucket widths, in seconds, that give round numbers on a time axis. */
const BUCKETS_S = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 7_200, 14_400, 43_200, 86_400];

export function bucketMsOf(spanMs: number, points: number): number {
  const bucketS = BUCKETS_S.find((step) => step * 1_000 * points >= spanMs) ?? Math.ceil(spanMs / points / 1_000);
  return bucketS * 1_000;
}

export interface StoreReaderOptions extends Omit<ReadTarget, 'url' | 'driver' | 'timeoutMs'> {
  /** Each URL can serve a query over all the data. */
  urls: readonly [string, ...string[]];
  /** Default: embedded. */
  driver?: ReadTarget['driver'];
}

export class StoreReader {
  readonly #stores: { target: ReadTarget; ping: HttpClient }[];
  /** Index of the store in use; advances after a failure. */
  #current = 0;

  constructor({ urls, driver = 'embedded', ...options }: StoreReaderOptions) {
    this.#stores = urls.map((address) => {
      const url = outputOf({ driver }).isEmbedded ? new URL(address).origin : address;
      const target = { ...options, driver, url, timeoutMs: QUERY_TIMEOUT_MS };
      return { target, ping: new HttpClient({ ...target, timeoutMs: PING_TIMEOUT_MS }, { clock }) };
    });
  }

  /**
   * A metric's buckets, oldest first; from rollups where raw readings have expired. Throws STORE_UNREACHABLE, STORE_AUTH,
   * STORE_MISCONFIGURED, QUERY_SYNTAX or QUERY_UNSUPPORTED.
   */
  async history(
    { earliestMs, ...wanted }: Omit<MetricRange, 'measurement'> & { earliestMs?: number | undefined },
    bucketMs: number,
    isText = false,
  ): Promise<Omit<History, 'device' | 'metric' | 'bucketMs'>> {
    const reader = createReader(this.#stores[this.#current]!.target, { clock });
    try {
      const range = { ...wanted, measurement: MEASUREMENTS.reading };
      // Readings before `earliestMs` are in a different unit. Every read is clipped to that time, since `chartMeans` also reads before
      // `range` to compute a time-weighted mean.
      const read: typeof reader.buckets = async (part, ...rest) => {
        const fromMs = Math.max(part.fromMs, earliestMs ?? part.fromMs);
        return fromMs > part.toMs ? [] : reader.buckets({ ...part, fromMs }, ...rest);
      };
      const { buckets, overall } = isText
        ? { buckets: [] }
        : await chartMeans({ buckets: read }, range, bucketMs, clock.wallMs());
      const texts = isText ? await readTexts(reader, range, bucketMs) : undefined;
      const rollup = buckets.findLast(({ level }) => level);
      const warnings = [...(reader.warnings ?? [])];
      if (isText && reader.query === undefined) warnings.push('VictoriaMetrics does not store text.');
      if (texts && texts.flatMap(([, values]) => values).length >= TEXTS_MAX)
        warnings.push('The text changes too often.');
      return {
        points: buckets.map(({ startMs, mean }) => [startMs, mean]),
        stats: buckets.map(({ min, max, count, last }) => [min, max, count, last]),
        ...(overall && { overall: { mean: overall.mean, coverage: overall.coverage, notes: overall.notes } }),
        ...(rollup && { rollupsUntilMs: rollup.startMs + bucketMs }),
        ...(texts && { texts }),
        ...(warnings.length > 0 && { warnings }),
      };
    } finally {
      reader.close();
    }
  }

  /** The mean and count of raw readings in each time bucket. Throws as `history` does. */
  async buckets(range: Omit<MetricRange, 'measurement'>, bucketMs: number): Promise<Bucket[]> {
    const reader = createReader(this.#stores[this.#current]!.target, { clock });
    try {
      return await reader.buckets({ ...range, measurement: MEASUREMENTS.reading }, bucketMs);
    } finally {
      reader.close();
    }
  }

  /** Like `buckets`, for several devices at once. */
  async extremes(
    range: Omit<MetricRange, 'measurement' | 'device'>,
    devices: string[],
    bucketMs: number,
  ): Promise<Extremes> {
    const reader = createReader(this.#stores[this.#current]!.target, { clock });
    return readExtremes(reader, { ...range, measurement: MEASUREMENTS.reading }, devices, bucketMs).finally(() =>
      reader.close(),
    );
  }

  /** Describes data lost to damaged files in the embedded stores. */
  async damage(signal: AbortSignal): Promise<string[]> {
    const embedded = this.#stores.filter(({ target }) => outputOf(target).isEmbedded);
    return (await Promise.all(embedded.map(({ ping }) => readStoreDamage(ping, signal)))).flat();
  }

  async ping(signal: AbortSignal): Promise<boolean> {
    try {
      const response = await this.#stores[this.#current]!.ping.send({ method: 'GET', path: '/ping' }, signal);
      return response.status < 500;
    } catch {
      if (!signal.aborted) this.#current = (this.#current + 1) % this.#stores.length;
      return false;
    }
  }
}
