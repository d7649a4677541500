import type { Cost } from '../../../core/history/costs/prices.ts';

/** GET /api/history */
export interface History {
  device: string;
  metric: string;
  bucketMs: number;
  /** [wall ms, mean] in order of time. */
  points: [number, number][];
  /** The readings behind each of `points`. */
  stats: [min: number, max: number, count: number, last: number][];
  /** The time-weighted mean of the range, and the share of it that readings cover. The notes are those of an export. */
  overall?: { mean: number; coverage: number; notes: string[] };
  /** The points before this time come from rollups. */
  rollupsUntilMs?: number;
  /** With `values=text`: each bucket's start, and its distinct values with the latest last. */
  texts?: [number, string[]][];
  /** Store warnings, such as damaged data in the range. */
  warnings?: string[];
}

/** GET /api/history/consumption */
export interface Consumption {
  /** Costs were asked for, and some of this energy or volume has no price. */
  lacksPrice?: boolean;
  timeZone: string;
  /** Oldest first. The notes are those of an export. The amount is null if the kind is unknown; a net meter adds its flows. */
  periods: [startMs: number, amount: number | null, notes: string, imported?: number, exported?: number][];
  /** With `cost`: one for each period, if any has a price. A board's link gets none. */
  costs?: Cost[];
  warnings?: string[];
}
