import type { Field, FieldValue, Measurement, Series } from '../engine/index.ts';
import type { FoldRange, Grid, VectorCall, VectorWindow } from './vector/index.ts';

/**
 * A measurement whose points are in other stores. It is read like any other once they have been fetched; what several stores can
 * compute by themselves does not travel.
 */
export interface FarMeasurement extends Measurement {
  /**
   * What functions come to over each list of series, as foldSeries has it; undefined when it takes the points themselves. `passed` is told how
   * many rows were read.
   */
  fold(
    lists: readonly (readonly Series[])[],
    request: { calls: readonly VectorCall[]; grid: Grid | undefined },
    range: FoldRange,
    passed: (rows: number) => Promise<void>,
  ): Promise<VectorWindow[][][] | undefined>;
  /** The first or the last value of a field in each series. */
  ends(series: readonly Series[], field: Field, range: FoldRange, isLast: boolean): Promise<(EndPoint | undefined)[]>;
}

export interface EndPoint {
  timeNs: bigint;
  value: FieldValue;
}

/** Undefined for a measurement whose points are in this store. */
export function asFar(measurement: Measurement): FarMeasurement | undefined {
  return 'fold' in measurement ? (measurement as FarMeasurement) : undefined;
}
