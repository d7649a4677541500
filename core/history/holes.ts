/* A late or imported reading can be older than readings that have expired. The time between them is a hole, which only rollups cover. */
import { bucketStart, DAY_MS, HOUR_MS } from '../time/index.ts';
import { ALL_TIME, clipped, type TimeRange } from './selection.ts';
import type { Scan, Source, SurveySource } from './source.ts';

/** How far beyond a day to look for a slow sensor's next rollup. */
const NEXT_MS = 2 * DAY_MS;

/** The number of readings by the start of each step. */
type Counts = Map<number, number>;

/**
 * The whole hours in which the scan `fine` has fewer readings than the hour rollups count. Hours are compared only where days
 * differ. A single such hour is no hole: InfluxDB keeps the rollup in which a deleted range begins.
 */
export async function holesIn(source: Source, fine: Scan, hours: Scan, fineDays?: Counts): Promise<TimeRange[]> {
  const whole = { fromMs: bucketStart(fine.fromMs, HOUR_MS), toMs: -bucketStart(-fine.toMs, HOUR_MS) };
  const compare = async (range: TimeRange, stepMs: number, known?: Counts) => {
    // Rollups are read first, so that a reading that arrives meanwhile does not seem to be missing.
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
