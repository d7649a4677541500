import type { FencingToken, Point } from '../../../core/protocol/index.ts';
import type { FencedWriteOptions, TimeSeriesStore, WriteResult } from '../types.ts';

/** A store that others are repaired from, and that is repaired: an embedded one, or an InfluxDB. */
export interface RepairSide extends Pick<TimeSeriesStore, 'name' | 'query' | 'close'> {
  readonly database: string;
  /** As query, with stamps in ns and whole numbers to the last digit. */
  readExact(statement: string, signal?: AbortSignal): Promise<ExactSeries[]>;
  /** When the store was started, by its own clock; undefined when it does not tell, as InfluxDB. */
  startedMs(signal?: AbortSignal): Promise<number | undefined>;
  /** Tells a store of a group that it has all that the others have. */
  noteComplete(signal?: AbortSignal): Promise<void>;
  /** As write, into a policy, and in a leader's name when there is one. */
  writeTo(points: readonly Point[], options: RepairWriteOptions): Promise<WriteResult>;
}

export interface RepairWriteOptions extends FencedWriteOptions {
  fence?: FencingToken | undefined;
}

export interface ExactSeries {
  tags: Record<string, string>;
  /** Those behind the time. */
  columns: string[];
  rows: { timeNs: bigint; values: (string | number | bigint | boolean | null)[] }[];
}
