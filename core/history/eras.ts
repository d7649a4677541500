import type { Calibration } from './consumption/index.ts';
import type { MetricFacts } from './export.ts';
import type { TimeRange } from './selection.ts';
import type { Source } from './source.ts';
import { type FieldRange, summariesOf } from './summaries.ts';

/** A time in which a metric has one unit, kind and time zone. At a hub, a reinstalled site's metric may have several. */
export interface Era extends TimeRange {
  timeZone: string;
  facts: MetricFacts;
  calibrations: Calibration[];
}

export function clipped<T extends TimeRange>(range: T, { fromMs, toMs }: TimeRange): T {
  return { ...range, fromMs: Math.max(range.fromMs, fromMs), toMs: Math.min(range.toMs, toMs) };
}

/** Hides the readings outside an era, since a figure also reads those around its range. */
export function sourceWithin(source: Source, era: TimeRange): Source {
  const { steps } = source;
  return {
    ...source,
    rows: (scan) => source.rows(clipped(scan, era)),
    firstMs: (scan) => source.firstMs(clipped(scan, era)),
    lastPositiveMs: (scan) => source.lastPositiveMs(clipped(scan, era)),
    ...(steps && { steps: (scan, stepMs) => steps(clipped(scan, era), stepMs) }),
  };
}

export async function hasReadings(source: Source, range: FieldRange): Promise<boolean> {
  for await (const page of summariesOf(sourceWithin(source, range), range)) if (page.length > 0) return true;
  return false;
}
