import type { Span } from '../../../core/base/time/index.ts';
import type {
  ScanPage,
  ScanRequest,
  StoreDays,
  WatchRequest,
  WatchResponse,
} from '../../../core/clients/store-client/index.ts';
import type { FencingToken, Point } from '../../../core/protocol/index.ts';
import type { FencedWriteOptions, TimeSeriesStore, WriteResult } from '../types.ts';

/** A source or target of repair: an embedded store or InfluxDB. */
export interface RepairSide extends Pick<TimeSeriesStore, 'name' | 'query' | 'close'> {
  readonly database: string;
  /** Like `query`, but with ns timestamps and exact integers. Calls `onWarning` if the result may be incomplete, as after damage. */
  readExact(statement: string, signal?: AbortSignal, onWarning?: () => void): Promise<ExactSeries[]>;
  /** Reads a page of one device's numeric values. Undefined if the store cannot scan them, in which case use `query`. */
  scan?(request: Omit<ScanRequest, 'database'>, signal?: AbortSignal): Promise<ScanPage | undefined>;
  /** The hashes of a measurement's past days; undefined if the store has none. */
  days?(policy: string, measurement: string, signal: AbortSignal): Promise<StoreDays | undefined>;
  /** Makes an embedded store read all its files, so that `days` reflects any damage. Ignored unless the login is an operator's. */
  check?(): Promise<unknown>;
  /** Adds `copied` to the hours whose rollups may count lost readings, and resolves with them all. Empty if the store keeps none. */
  lostHours?(copied: Span[], list: 'lost' | 'doubted', signal: AbortSignal): Promise<Span[]>;
  /** The store's start time by its own clock; undefined if it does not report one, like InfluxDB. */
  startedMs(signal?: AbortSignal): Promise<number | undefined>;
  /**
   * Reads or updates the store's record of where a meter's readings have changed. Rejects with STORE_NOT_FOUND if the store is
   * InfluxDB, the database is missing, or the login is not a gateway's.
   */
  watch?(request: Omit<WatchRequest, 'database'>, signal?: AbortSignal): Promise<WatchResponse>;
  /** Notifies a group member that it has caught up with the others. */
  noteComplete(signal?: AbortSignal): Promise<void>;
  /** Like `write`, with an optional retention policy and fencing token. */
  writeTo(points: readonly Point[], options: RepairWriteOptions): Promise<WriteResult>;
}

export interface RepairWriteOptions extends FencedWriteOptions {
  fence?: FencingToken | undefined;
}

export interface ExactSeries {
  tags: Record<string, string>;
  /** Without the time column. */
  columns: string[];
  rows: { timeNs: bigint; values: (string | number | bigint | boolean | null)[] }[];
}
