import type { FencingToken, Point } from '../../core/protocol/index.ts';
import type { ReadingBatch } from '../series/index.ts';

/**
 * A time-series store, as gateways see it. Each driver passes the one contract suite (test/contract/time-series-store.ts).
 *
 * The identity of a point is its series (measurement and tags) and its time stamp; in a store that overwrites, writing a point again
 * changes nothing. `probe` finds out whether it does.
 */
export interface TimeSeriesStore {
  /** For logs and metrics, for example `influx http://127.0.0.1:8086/lattice`. */
  readonly name: string;

  /** Only of a store that acknowledges a write before it is durable. */
  readonly volatility?: Volatility;

  /**
   * Writes points. Resolves once the store has them, durably unless it has `volatility`; what the store refused for good is in the result and is not to
   * be sent again. Rejects with STORE_UNREACHABLE (also for time-outs and 5xx), STORE_AUTH or STORE_MISCONFIGURED when
   * nothing is known to be stored: the same points are to be sent again later.
   */
  write(points: readonly Point[], signal?: AbortSignal): Promise<WriteResult>;

  /**
   * As `write`, for the readings of `batch` at `indexes`; `rejected[].index` is into `indexes`. Other outputs read the same batch, so it
   * must not be changed.
   */
  writeReadings?(batch: ReadingBatch, indexes: ArrayLike<number>, signal?: AbortSignal): Promise<WriteResult>;

  /** Runs one InfluxQL statement. Rejects with QUERY_SYNTAX, QUERY_UNSUPPORTED, STORE_UNREACHABLE or STORE_AUTH. */
  query(statement: string, signal?: AbortSignal): Promise<QuerySeries[]>;

  /** Resolves when the store answers; rejects with STORE_UNREACHABLE. */
  ping(signal?: AbortSignal): Promise<void>;

  /**
   * Finds out what the store does with a point whose series and stamp it has already, by writing one twice and looking. Rejects as
   * write() and query() do.
   */
  probe(signal?: AbortSignal): Promise<Rewrites>;

  /** Makes the database if it is not there. */
  ensureDatabase(): Promise<void>;

  close(): Promise<void>;
  /** Whether a point that was rejected for this reason must not be written again, although `write` might accept it. */
  stillRejects?(reason: string): Promise<boolean>;
}

/** Tells when acknowledged writes are safe. Both requests reject as write() does. */
export interface Volatility {
  /** Asks the store now. */
  check(signal?: AbortSignal): Promise<FlushState>;
  /** The result of a recent check, or of a new one. */
  current(signal?: AbortSignal): Promise<FlushState>;
  /** Why losses could go unnoticed, each with its remedy. */
  warnings(): string[];
}

export interface FlushState {
  /** Grows whenever the store may have lost what it had not flushed. */
  generation: number;
  /** A write is durable once its generation has outlived it by this long. */
  flushMs: number;
}

/**
 * What becomes of a point that comes again: it takes the place of the first, or both are kept and counted; `unknown` when the store
 * cannot be asked.
 */
export type Rewrites = 'overwrites' | 'keeps-both' | 'unknown';

/** A store that checks fencing tokens, and tells what it holds. */
export interface FencedStore extends TimeSeriesStore {
  /** As write(); rejects with FENCED, and nothing is stored from then on, once the store has seen a greater token of the scope. */
  writeFenced(fence: FencingToken, points: readonly Point[], options?: FencedWriteOptions): Promise<WriteResult>;

  /** Rejects with STORE_UNREACHABLE, or with QUERY_UNSUPPORTED when the other end is no embedded store. */
  usage(signal?: AbortSignal): Promise<StoreUsage>;
}

export interface FencedWriteOptions {
  signal?: AbortSignal;
  /** The retention policy that the points go to; the default one of the database when left out. */
  policy?: string;
}

export interface StoreUsage {
  series: number;
  measurements: number;
  /** Of the files on disk. */
  bytes: number;
  /** Since the store's process began. */
  pointsWritten: number;
}

export interface WriteResult {
  rejected: RejectedPoint[];
  /** Text values of readings that were stored without them. */
  textsOmitted?: number;
}

export interface RejectedPoint {
  /** Index into the points that were given. */
  index: number;
  /** In the store's words. */
  reason: string;
}

/** One series of an answer, as in InfluxDB's JSON; times in epoch ms. */
export interface QuerySeries {
  name?: string;
  tags?: Record<string, string>;
  columns: string[];
  values: (string | number | boolean | null)[][];
}
