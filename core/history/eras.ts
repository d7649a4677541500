import { bucketStart } from '../base/time/index.ts';
import { type NumberKind, ROLLUP_BUCKET_MS } from '../protocol/index.ts';
import type { Calibration } from './consumption/index.ts';
import { clipped, type TimeRange } from './selection.ts';
import type { Scan, Source } from './source.ts';
import { type FieldRange, summariesOf } from './summaries.ts';

export interface MetricFacts {
  unit?: string | undefined;
  /** The kind that the user or the device has stated. Default: guessed from the metric's name. */
  kind?: NumberKind | undefined;
  /** True if `kind` was itself guessed, so that the readings may contradict it. */
  isGuess?: boolean | undefined;
  /** The metric is a meter's total of both directions, and the meter has exported. */
  includesExport?: true;
}

/** A period in which a metric's unit and kind stay the same. At a hub, a reinstalled site's metric may have several eras. */
export interface Era extends TimeRange {
  /** The site's time zone at the end of the era. */
  timeZone: string;
  facts: MetricFacts;
  calibrations: Calibration[];
}

/** Restricts a source to an era. Limiting the query's range is not enough, since means and consumption also read beyond that range. */
export function sourceWithin(source: Source, era: TimeRange): Source {
  const { steps } = source;
  // Exclude rollups that straddle the era's start or end, since they may mix two units.
  const within = (scan: Scan): Scan =>
    clipped(scan, { ...era, toMs: scan.level ? bucketStart(era.toMs, ROLLUP_BUCKET_MS[scan.level]) : era.toMs });
  return {
    ...source,
    rows: (scan) => source.rows(within(scan)),
    firstMs: (scan) => source.firstMs(within(scan)),
    lastPositiveMs: (scan) => source.lastPositiveMs(within(scan)),
    ...(steps && { steps: (scan, stepMs) => steps(within(scan), stepMs) }),
  };
}

export async function hasReadings(source: Source, range: FieldRange): Promise<boolean> {
  for await (const page of summariesOf(sourceWithin(source, range), range)) if (page.length > 0) return true;
  return false;
}
