import type { TimeRange } from '../history/index.ts';

/* A device's record of one month, as `lattice data report --json` prints it. Values are in their section's unit. */

export interface Limit {
  /** The comparison that is true during an excursion: `>`, `>=`, `<` or `<=`. */
  operator: string;
  value: number;
  /** The alert rule that defines the limit. Absent if the limit was given in the request for the report. */
  rule?: string;
  /** The parts of the month in which the limit applied; absent if it applied throughout. */
  during?: [fromMs: number, toMs: number][];
}

/**
 * A period in which values were beyond a limit. `isEstimated` means that it may have been shorter: for some interval in it, only the
 * minimum and maximum were read, and just one of them was beyond the limit.
 */
export type Excursion = TimeRange & { peak: number; isEstimated: boolean };
/** `count` and `totalMs` include the excursions that the list has no room for. */
export type CheckedLimit = Limit & { excursions: Excursion[]; count: number; totalMs: number };
export type Band = TimeRange & { min: number; max: number };

export interface Day extends TimeRange {
  /** Absent on a day without readings. */
  figures?: { min: number; mean: number; max: number; count: number; isEstimated: boolean } | undefined;
  gapMs: number;
}

export interface Section {
  metric: string;
  label: string;
  unit: string;
  days: Day[];
  limits: CheckedLimit[];
  /** Periods that have readings, but for which it is unknown what limits the alert rules had. Excursions in them may be missing. */
  unknownLimits?: [fromMs: number, toMs: number][];
  gaps: TimeRange[];
  /** The range of values in each hour, split at gaps. */
  bands: Band[];
  /** Sentences on where the stored history is missing or coarse. */
  caveats: string[];
}

export interface MeterDay {
  fromMs: number;
  /** The day's consumption; null if unknown. For a meter that measures both import and export, only the imported amount. */
  amount: number | null;
  exported?: number;
  /** Absent if unknown. `cost` is the total, with the fixed charge (`standing`) added and the `credit` for exported energy subtracted. */
  bill?: { cost: number; currency: string; standing: number; credit: number };
  notes: string[];
}
export type MeterSection = Pick<Section, 'metric' | 'label' | 'unit'> & { days: MeterDay[] };

export type LogEntry = { atMs: number; text: string; by?: string | undefined };
/** If `caveat` is set, it explains why the entries may be incomplete. */
export type Log = { entries: LogEntry[]; caveat?: string | undefined };

/** The range ends at `createdAtMs` if the month is not over. */
export interface Report extends TimeRange, Record<'alerts' | 'changes' | 'notes', Log> {
  site: string;
  /** The hub's name, if a hub created this report for one of the sites that send it their readings. */
  hub?: string;
  device: string;
  label: string;
  location?: string | undefined;
  month: string;
  timeZone: string;
  createdAtMs: number;
  sections: Section[];
  /** The daily consumption of the device's cumulative counters, such as an energy meter. Absent if the report covers no counter. */
  meters?: MeterSection[];
  /** When the limits of alert rules were changed, and when alerts were silenced. */
  rules: Log;
  warnings: string[];
}
