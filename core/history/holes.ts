/*
 * Finds holes: times whose raw readings have expired, so that only rollups cover them, although an even older raw reading is stored. That
 * happens when an old reading arrives late or is imported.
 */
import { bucketStart, DAY_MS, HOUR_MS } from '../base/time/index.ts';
import { ALL_TIME, clipped, type TimeRange } from './selection.ts';
import type { Scan, Source, SurveySource } from './source.ts';

/**
 * How far to keep comparing after the last day with missing readings. A hole needs two successive rollups with missing readings, and a slow
 * sensor's next rollup may be on a later day.
 */
const NEXT_MS = 2 * DAY_MS;

/** The number of readings in each hour or day, keyed by its start time. */
type Counts = Map<number, number>;

/**
 * The time ranges in which the scan `fine` finds fewer readings than the hourly rollups counted. Compares daily counts first, then hourly
 * counts around the days that differ. An isolated hour is ignored, since a deletion can cause it: InfluxDB keeps the rollup of the hour in
 * which a deleted range begins, and that rollup still counts the deleted readings.
 */
export async function holesIn(source: Source, fine: Scan, hours: Scan, fineDays?: Counts): Promise<TimeRange[]> {
  const whole = { fromMs: bucketStart(fine.fromMs, HOUR_MS), toMs: -bucketStart(-fine.toMs, HOUR_MS) };
  const compare = async (range: TimeRange, stepMs: number, known?: Counts) => {
    // Count the rollups first. In the opposite order, a reading that arrived between the two queries could be counted only in the rollups,
    // and would seem to be missing from `fine`.
    const rolledUp = await countsOf(source, { ...hours, ...range }, stepMs);
    const kept = known ?? (rolledUp.size > 0 ? await countsOf(source, { ...fine, ...range }, stepMs) : rolledUp);
    const startsMs = [...new Set([...rolledUp.keys(), ...kept.keys()])].sort((a, b) => a - b);
    return startsMs.map((ms) => ({ ms, isShort: (rolledUp.get(ms) ?? 0) > (kept.get(ms) ?? 0) }));
  };
  const days = (await compare(whole, DAY_MS, fineDays)).filter(({ isShort }) => isShort);
  if (days.length === 0) return [];
  const around = { fromMs: Math.max(whole.fromMs, days[0]!.ms), toMs: days.at(-1)!.ms + DAY_MS + NEXT_MS };
  const [steps, holes] = [await compare(around, HOUR_MS), [] as TimeRange[]];
  for (const [at, { ms, isShort }] of steps.entries()) {
    if (!isShort || ms >= whole.toMs) continue;
    if (steps[at - 1]?.isShort) holes.at(-1)!.toMs = ms + HOUR_MS;
    else if (steps[at + 1]?.isShort) holes.push({ fromMs: ms, toMs: ms + HOUR_MS });
  }
  return holes;
}

async function countsOf(source: Source & Partial<SurveySource>, scan: Scan, stepMs: number): Promise<Counts> {
  const [counts, read] = [new Map() as Counts, (stepMs === DAY_MS && source.days) || source.steps];
  for await (const rows of read?.(clipped(scan, ALL_TIME), stepMs) ?? [])
    for (const row of rows) counts.set(row[0], Number(row[4]));
  return counts;
}
