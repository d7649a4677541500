/** A rollup, or with a width of 0, readings that lie within one period. */
export interface Summary {
  timeMs: number;
  widthMs: number;
  min: number;
  max: number;
  sum: number;
  count: number;
  last: number;
  /** The most readings in one of its minutes, if the store has counted them. */
  peakCount?: number;
  /** Only from `packSteady`: the `count` readings from this one on. The times end with that of the next summary. */
  steady?: { timesMs: Float64Array; values: Float64Array };
  /** Set if its readings probably came in bursts. */
  hasBursts?: boolean;
}
