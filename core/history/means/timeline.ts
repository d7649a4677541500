import { bucketStart, DAY_MS, MINUTE_MS } from '../../base/time/index.ts';
import type { Summary } from '../aggregate.ts';
import { ALL_TIME, type TimeRange } from '../selection.ts';
import { isUneven } from './holds.ts';

/** Reads pages of one metric's summaries, oldest first. Without `stepMs`, each reading is its own summary. */
export type ReadSummaries = (range: TimeRange, stepMs: number | undefined) => AsyncIterable<Summary[]>;

export const COARSE_STEP_MS = 5 * MINUTE_MS;
/**
 * How far to read beyond each end of a range, and at what resolution, to decide whether a silence there is an outage. The second entry is
 * for slow sensors, for which the first finds fewer than CONTEXT_SUMMARIES_MIN summaries.
 */
const CONTEXTS = [
  { spanMs: 120 * MINUTE_MS, stepMs: MINUTE_MS },
  { spanMs: 4 * DAY_MS, stepMs: COARSE_STEP_MS },
];
const CONTEXT_SUMMARIES_MIN = 4;
/** The longest time range that one query rereads at a resolution of one minute. */
const REREAD_SPAN_MS = 6 * DAY_MS;
/** A minute is a burst if its number of readings exceeds the average per minute of the enclosing summary by this factor. */
const BURST_FACTOR = 1.25;

interface Resolution {
  stepMs: number | undefined;
  /**
   * Limits the one-minute summaries read to replace coarse ones with unevenly spaced readings. Past the limit, the coarse ones are used.
   */
  minutesMax: number;
}

/**
 * The summaries that a time-weighted mean needs: those in the range, and enough on both sides to decide whether a silence at either end is
 * an outage. Summaries in which the rate of readings changes are read again by the minute.
 */
export async function* timelineOf(
  read: ReadSummaries,
  range: TimeRange,
  { stepMs, minutesMax }: Resolution,
): AsyncGenerator<Summary[]> {
  const { fromMs, toMs } = storable(aligned(range, Math.max(stepMs ?? 0, COARSE_STEP_MS)));
  yield await contextOf(read, (spanMs) => ({ fromMs: fromMs - spanMs, toMs: fromMs }));
  let minutesLeft = minutesMax;
  for await (const page of read({ fromMs, toMs }, stepMs)) {
    if ((stepMs ?? 0) <= MINUTE_MS) {
      yield page;
      continue;
    }
    await markBursts(read, page, stepMs);
    const uneven = page.filter(({ widthMs }, at) => widthMs === stepMs && (page.length === 1 || isUneven(page, at)));
    let done = 0;
    for (const group of Map.groupBy(uneven, ({ timeMs }) => bucketStart(timeMs, REREAD_SPAN_MS)).values()) {
      if (minutesLeft <= 0) break;
      const [first, last] = [group[0], group.at(-1)] as [Summary, Summary];
      const minutes = await readWithin(read, { fromMs: first.timeMs, toMs: last.timeMs + last.widthMs }, MINUTE_MS);
      minutesLeft -= minutes.length;
      yield page.slice(done, page.indexOf(first)).concat(minutes);
      done = page.indexOf(last) + 1;
    }
    yield page.slice(done);
  }
  yield await contextOf(read, (spanMs) => ({ fromMs: toMs, toMs: toMs + spanMs }));
}

/**
 * Sets `hasBursts` on summaries whose readings only seem evenly spaced. A burst that recurs in every summary, as from a pump on a timer,
 * gives them all equal counts, so `isUneven` misses it. The summary with the most readings is checked by the minute, as a sample of all.
 */
async function markBursts(read: ReadSummaries, page: Summary[], stepMs = 0): Promise<void> {
  const even = page.filter(({ widthMs, min, max }, at) => widthMs === stepMs && min < max && !isUneven(page, at));
  if (even.length === 0) return;
  const { timeMs, count, peakCount = 0 } = even.reduce((one, other) => (other.count > one.count ? other : one));
  const minutes = peakCount ? [] : await readWithin(read, { fromMs: timeMs, toMs: timeMs + stepMs }, MINUTE_MS);
  const evenCountMax = 1 + (BURST_FACTOR * count * MINUTE_MS) / stepMs;
  if (peakCount > evenCountMax || minutes.some((minute) => minute.widthMs <= MINUTE_MS && minute.count > evenCountMax))
    for (const step of even) step.hasBursts = true;
}

/** Widens a range to whole steps. */
export function aligned({ fromMs, toMs }: TimeRange, stepMs: number): TimeRange {
  return { fromMs: bucketStart(fromMs, stepMs), toMs: bucketStart(toMs - 1, stepMs) + stepMs };
}

function storable({ fromMs, toMs }: TimeRange): TimeRange {
  return { fromMs: Math.max(fromMs, ALL_TIME.fromMs), toMs: Math.min(toMs, ALL_TIME.toMs) };
}

async function contextOf(read: ReadSummaries, rangeOf: (spanMs: number) => TimeRange): Promise<Summary[]> {
  let found: Summary[] = [];
  for (const { spanMs, stepMs } of CONTEXTS) {
    if (found.length >= CONTEXT_SUMMARIES_MIN) break;
    // The finer summaries stay, since a coarse one would hide when an outage began.
    const further = (await readWithin(read, storable(rangeOf(spanMs)), stepMs)).filter(
      ({ timeMs, widthMs }) => !found.some((fine) => fine.timeMs >= timeMs && fine.timeMs < timeMs + widthMs),
    );
    found = [...found, ...further].sort((a, b) => a.timeMs - b.timeMs);
  }
  return found;
}

/** Reads the summaries that lie entirely within the range. A rollup that extends beyond it would overlap those of the adjacent range. */
async function readWithin(read: ReadSummaries, range: TimeRange, stepMs: number): Promise<Summary[]> {
  const pages: Summary[][] = [];
  if (range.fromMs < range.toMs) for await (const page of read(range, stepMs)) pages.push(page);
  return pages.flat().filter(({ timeMs, widthMs }) => timeMs >= range.fromMs && timeMs + widthMs <= range.toMs);
}
