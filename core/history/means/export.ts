import { MINUTE_MS } from '../../base/time/units.ts';
import type { Periods } from '../periods.ts';
import type { Source } from '../source.ts';
import { type FieldRange, summaryReader } from '../summaries.ts';
import { withPackedReadings } from './steady.ts';
import { COARSE_STEP_MS, timelineOf } from './timeline.ts';
import { type PeriodMean, weightedMeans } from './weighted.ts';

/** Up to this many readings are weighted one by one. For more, the store's summaries are used. */
const EXACT_READINGS_MAX = 100_000;

/** A measurement's mean in each period that has readings. */
export async function* exportMeans(
  source: Source,
  series: FieldRange,
  periods: Periods,
  nowMs: number,
): AsyncGenerator<PeriodMean> {
  const read = summaryReader(withPackedReadings(source), series);
  const stepMs = (await isLarge(source, series)) ? Math.min(periods.stepMs, COARSE_STEP_MS) : undefined;
  yield* weightedMeans(
    timelineOf(read, series, { stepMs, minutesMax: Number.POSITIVE_INFINITY }),
    periods,
    series,
    nowMs,
  );
}

async function isLarge(source: Source, series: FieldRange): Promise<boolean> {
  let readings = 0;
  for await (const rows of source.steps?.({ ...series, fields: [series.field] }, 60 * MINUTE_MS) ?? []) {
    for (const row of rows) readings += Number(row[4]);
    if (readings > EXACT_READINGS_MAX) return true;
  }
  return false;
}
