/*
 * The questions that can be asked of the fleet:
 *
 *   [top N] FUNCTION(WHAT) [by NAME, …] [where NAME = VALUE [and …]] [last DURATION]
 *
 *   p95(temperature) by site last 10m           any percentile, median, quantile(temperature, 0.95)
 *   mean(co2) where site = north last 1h        count, mean, sum, min, max; * stands for every metric
 *   distinct(device) by gateway                 how many devices were heard
 *   last(temperature) where site != north       newest value of each device
 *   top 5 changes(temperature) last 10m         devices whose values changed most
 *   total(readings) by site                     readings, duplicates, deadletters since counting began
 */

/** Spans for change rankings, in minutes. The 30 and 60 minute spans may start up to five minutes early. */
export const CHANGE_SPANS_MIN = [1, 5, 10, 30, 60] as const;
/** Devices that a gateway reports per span. Each device has one owner, so the global top N is among the gateways' top N. */
export const CHANGES_MAX = 20;

/** Lifetime counters, per site. */
export const TOTAL_NAMES = ['readings', 'duplicates', 'deadletters'] as const;
export type TotalName = (typeof TOTAL_NAMES)[number];

export const GROUPS = ['site', 'gateway', 'metric', 'device'] as const;
export type Group = (typeof GROUPS)[number];

export type Aggregate = { kind: 'quantile'; part: number } | { kind: 'count' | 'mean' | 'sum' | 'min' | 'max' };

export type Source =
  /** An undefined metric means all metrics. */
  | { kind: 'numbers'; aggregate: Aggregate; metric: string | undefined }
  | { kind: 'distinct' }
  /** Counts readings, regardless of their metrics. */
  | { kind: 'readings' }
  | { kind: 'last'; metric: string }
  | { kind: 'changes'; metric: string }
  | { kind: 'total'; name: TotalName };

export interface Condition {
  group: Group;
  value: string;
  isEqual: boolean;
}

export interface Query {
  source: Source;
  by: readonly Group[];
  where: readonly Condition[];
  /** Undefined for `last` and `total`, which have no time range. */
  lastMs: number | undefined;
  top: number | undefined;
}
