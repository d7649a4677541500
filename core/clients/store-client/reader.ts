import { LatticeError } from '../../base/errors/index.ts';
import type { Span } from '../../base/time/index.ts';
import type { RollupLevel } from '../../protocol/index.ts';
import type { Days, DaysQuery } from './days.ts';
import { outputOf } from './descriptors.ts';
import type { Answer, HttpTarget } from './http-client.ts';
import type { Series } from './query.ts';
import type { ReadScan } from './scan.ts';
import type { StoreConfig } from './target.ts';

export type ReadTarget = HttpTarget &
  Pick<StoreConfig, 'driver' | 'database' | 'bucket' | 'org' | 'queryUrl' | 'group'>;

/** One metric of one device, between two timestamps in epoch ms, both included. */
export interface MetricRange {
  measurement: string;
  site: string;
  device: string;
  metric: string;
  fromMs: number;
  toMs: number;
}

export interface Bucket {
  startMs: number;
  mean: number;
  count: number;
  min: number;
  max: number;
  last: number;
  /** Set if the bucket comes from rollups. */
  level?: RollupLevel;
}

export interface ReadingCount {
  /** All readings, and those with a sequence number. */
  points: number;
  numbered: number;
  /** The same for the readings that were deleted on purpose; absent if there are none. */
  deleted?: { points: number; numbered: number };
  /** The oldest reading's timestamp, for a store whose retention is always on. */
  oldestMs?: number | undefined;
  /** A reading that was written twice may have been counted twice. */
  mayCountTwice?: true;
}

/**
 * The queries that Lattice needs from any store. Each method rejects with STORE_UNREACHABLE, STORE_AUTH, STORE_MISCONFIGURED or
 * QUERY_SYNTAX.
 */
export interface EngineReader {
  readonly warnings?: ReadonlySet<string>;
  /** The buckets that have data, oldest first; from the rollups of `level`, or else from raw readings. */
  buckets(range: MetricRange, bucketMs: number, level?: RollupLevel): Promise<Bucket[]>;
  /** The raw values, for a short range. */
  values(range: MetricRange): Promise<number[]>;
  /**
   * Counts the stored readings, except those of the sites that `omitsSite` selects. A hub uses the count to detect lost readings of its
   * own, so it omits its connected sites, whose readings would inflate the count. `span` limits it to a time.
   */
  countReadings(omitsSite?: (site: string) => boolean, span?: Span): Promise<ReadingCount>;
  /** Reads the store's summaries of past UTC days, such as the number of readings per day. Only Lattice's embedded store has them. */
  days?(query?: Omit<DaysQuery, 'db'>): Promise<Days>;
  /** The retention of raw readings: Infinity if unlimited, undefined if unknown. */
  retentionMs(): Promise<number | undefined>;
  /** Runs InfluxQL, with times in epoch ms; absent if the engine has another language. */
  query?(statement: string): Promise<Series[]>;
  scan?: ReadScan;
  close(): void;
}

/** Whether rollups are in retention policies of their own. Otherwise they are in `rollupMeasurement`. */
export function hasPolicies(store: Parameters<typeof outputOf>[0]): boolean {
  return outputOf(store).hasRollups === true;
}

export const rollupMeasurement = (level: RollupLevel): string => `rollup_${level}`;

/** Throws for the statuses that mean the same on every engine. */
export function checkStatus(url: string, { status }: Pick<Answer, 'status'>): void {
  if (status === 401 || status === 403) throw new LatticeError('STORE_AUTH', `${url} returned HTTP ${status}.`);
  if (status >= 500 || status === 429) throw new LatticeError('STORE_UNREACHABLE', `${url} returned HTTP ${status}.`);
}
