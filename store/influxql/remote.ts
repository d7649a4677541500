import type { Span } from '../../core/base/time/index.ts';
import type { Field, FieldValue, Measurement, Series } from '../engine/index.ts';
import type { FoldRange, Grid, VectorCall, VectorWindow } from './vector/index.ts';

/** A measurement on other stores of a group. Once fetched it reads like a local one; aggregates are pushed down where possible. */
export interface RemoteMeasurement extends Measurement {
  /** The hours whose rollups are known to match the readings on every member; see `matchedHours`. */
  readonly matched: Span[];
  /**
   * Aggregates each list of series as foldSeries does; undefined if the raw points are needed. `passed` receives the number of
   * rows read.
   */
  fold(
    lists: readonly (readonly Series[])[],
    request: { calls: readonly VectorCall[]; grid: Grid | undefined },
    range: FoldRange,
    passed: (rows: number) => Promise<void>,
  ): Promise<VectorWindow[][][] | undefined>;
  ends(series: readonly Series[], field: Field, range: FoldRange, isLast: boolean): Promise<(EndPoint | undefined)[]>;
}

export interface EndPoint {
  timeNs: bigint;
  value: FieldValue;
}

/** Undefined for a local measurement. */
export function asRemote(measurement: Measurement): RemoteMeasurement | undefined {
  return 'fold' in measurement ? (measurement as RemoteMeasurement) : undefined;
}
