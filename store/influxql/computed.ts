import { LatticeError } from '../../core/base/errors/index.ts';
import type { Field, Measurement, ScanRange, ScanRow, Series } from '../engine/index.ts';
import type { EndPoint } from './remote.ts';
import type { FoldRange, Grid, VectorCall, VectorWindow } from './vector/index.ts';

export interface Aggregation {
  calls: readonly VectorCall[];
  grid: Grid | undefined;
  range: FoldRange;
}

/** Reads a view, which has no points of its own. */
export interface Computed<S extends Series = Series> {
  /** Computes one page of a series' rows in the range. Queries call this for a view where they would call `Measurement.page`. */
  page(series: S, fields: readonly Field[], range: ScanRange): Promise<ScanRow[]>;
  /** Aggregates a view's series, in place of `foldSeries`. Undefined if the caller must compute the aggregates from the rows of `page`. */
  fold(series: readonly S[], request: Aggregation): Promise<VectorWindow[][] | undefined>;
  last?(series: S, range: FoldRange): Promise<EndPoint | undefined>;
  /** The time after the range's last expired reading. Undefined if there is none, or no function has needed raw readings yet. */
  completeSince?(series: S, range: FoldRange): Promise<bigint | undefined>;
}

/** A function needs raw readings of which only rollups remain. A SELECT without INTO then starts again, with a shorter range. */
export class ExpiredError extends LatticeError {
  constructor() {
    super('QUERY_UNSUPPORTED', 'this query needs readings that have expired; start its range later');
  }
}

/** What a statement reads from a view. */
export interface Selected {
  /** The series that each result combines. */
  groups: Series[][];
  /** The functions that are applied to fields. */
  calls: string[];
  fromNs: bigint;
}

export type View = Measurement & {
  computed: Computed;
  caveats(selected: Selected): string[];
  hasData(series: Series, field: string, range: FoldRange): Promise<boolean>;
};

export const computedOf = (measurement: Measurement): Computed | undefined => (measurement as Partial<View>).computed;
