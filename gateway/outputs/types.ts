import type { WriteDeferral } from '../../core/clients/store-client/index.ts';
import type { Erasure } from '../../core/history/index.ts';
import type { FencingToken, Point } from '../../core/protocol/index.ts';
import type { ReadingBatch } from '../series/index.ts';

/**
 * An output driver. Each must pass test/contract/time-series-store.ts. A point is identified by its series (measurement and tags)
 * and timestamp; `probe` detects whether rewriting it is idempotent.
 */
export interface TimeSeriesStore {
  /** For logs and metrics, for example `influx http://127.0.0.1:8086/lattice`. */
  readonly name: string;

  /** Set only if the store acknowledges a write before it is durable. */
  readonly volatility?: Volatility;
  /** Lets the gateway postpone small writes until the store is about to run a query. Set only for a store in the same process. */
  readonly deferral?: WriteDeferral | undefined;

  /**
   * Resolves once the points are stored, durably unless the store has `volatility`. The result lists permanent rejections, which
   * must not be retried. Rejects with STORE_UNREACHABLE (also for timeouts and 5xx), STORE_AUTH or STORE_MISCONFIGURED if the
   * write must be retried.
   */
  write(points: readonly Point[], signal?: AbortSignal): Promise<WriteResult>;

  /**
   * As `write`, for the readings of `batch` at `indexes`; `rejected[].index` is into `indexes`. Other outputs read the same batch, so it
   * must not be changed.
   */
  writeReadings?(batch: ReadingBatch, indexes: ArrayLike<number>, signal?: AbortSignal): Promise<WriteResult>;

  /** Runs one InfluxQL statement. Rejects with QUERY_SYNTAX, QUERY_UNSUPPORTED, STORE_UNREACHABLE or STORE_AUTH. */
  query(statement: string, signal?: AbortSignal): Promise<QuerySeries[]>;

  /** Rejects with STORE_UNREACHABLE. */
  ping(signal?: AbortSignal): Promise<void>;

  /** Detects how the store treats a repeated point. Rejects as write() and query() do. */
  probe(signal?: AbortSignal): Promise<Rewrites>;

  ensureDatabase(): Promise<void>;

  /** For an output that edits its history without InfluxQL. Resolves with undefined if the account may only write. */
  editor?(signal?: AbortSignal): Promise<HistoryEditor | undefined>;

  close(): Promise<void>;
  /** Whether a dead letter that was rejected for this reason must not be replayed, even though `write` might now accept it. */
  stillRejects?(reason: string): Promise<boolean>;
}

/** Each method is idempotent, and rejects as `write` does. */
export interface HistoryEditor {
  /** The devices with readings, in any site. */
  devices(): Promise<string[]>;
  /** Deletes the readings with exactly these timestamps, and resolves with how many there were. */
  remove(series: { site: string; device: string; timesNs: readonly bigint[] }): Promise<number>;
  erase(span: DeviceSpan, erasure: Erasure): Promise<void>;
  move(span: DeviceSpan, to: string): Promise<void>;
}

export interface DeviceSpan {
  site: string;
  device: string;
  fromMs: number;
  /** Not included. */
  toMs: number;
  onProgress: (text: string) => void;
}

/** Determines when acknowledged writes are durable. Both checks reject as write() does. */
export interface Volatility {
  check(signal?: AbortSignal): Promise<FlushState>;
  /** The result of a recent `check`, or else of a new one. */
  current(signal?: AbortSignal): Promise<FlushState>;
  /** Reasons why a loss of unflushed writes could go unnoticed, each with its remedy. */
  warnings(): string[];
}

export interface FlushState {
  /** Grows whenever the store may have lost what it had not flushed. */
  generation: number;
  /** A write is durable once this much time has passed without a change of `generation`. */
  flushMs: number;
}

/** How a store treats a repeated point; `unknown` if it cannot be queried. */
export type Rewrites = 'overwrites' | 'keeps-both' | 'unknown';

export interface FencedStore extends TimeSeriesStore {
  /** Like write(), but stores nothing and rejects with FENCED once the store has seen a higher fencing token for `fence.scope`. */
  writeFenced(
    fence: FencingToken | undefined,
    points: readonly Point[],
    options?: FencedWriteOptions,
  ): Promise<WriteResult>;

  /** The store's size and write count. Rejects with STORE_UNREACHABLE, or QUERY_UNSUPPORTED if it is not the embedded store. */
  usage(signal?: AbortSignal): Promise<StoreUsage>;
}

export interface FencedWriteOptions {
  signal?: AbortSignal;
  /** The target retention policy. Default: the database's default. */
  policy?: string;
}

export interface StoreUsage {
  series: number;
  measurements: number;
  /** Size on disk. */
  bytes: number;
  /** Points written since the store started. */
  pointsWritten: number;
}

export interface WriteResult {
  rejected: RejectedPoint[];
  /** The number of text values dropped from stored readings. */
  textsOmitted?: number;
}

export interface RejectedPoint {
  index: number;
  reason: string;
}

/** A result series in InfluxDB's JSON format, with times in epoch ms. */
export interface QuerySeries {
  name?: string;
  tags?: Record<string, string>;
  columns: string[];
  values: (string | number | boolean | null)[][];
}
