import type { Summary } from '../aggregate.ts';

/*
 * How long a reading counts. It holds until the next one (last observation carried forward), unless the pause between them is a
 * gap: far longer than the sensor's usual pause. The usual pause is the second longest of those nearby, so that neither a burst of
 * readings nor one other outage defines it.
 */

export const GAP_MS_MIN = 5 * 60_000;
export const GAP_PAUSES = 3.5;
/** The usual pause is taken from the pauses within NEAR_MS of a reading, plus NEAR_EXTRA further pauses on each side. */
export const NEAR_MS = 30 * 60_000;
export const NEAR_EXTRA = 2;
/**
 * A reading is assumed to be an appliance's standby power if it is at most this fraction of an adjacent reading above `LOAD_MIN`, such as 1
 * W next to 2,000 W. The unit is unknown here, so `LOAD_MIN` is high enough to exclude air temperatures and percentages.
 */
const IDLE_SHARE = 0.002;
const LOAD_MIN = 150;
const IDLE_MS_MAX = 25 * 3_600_000;

export interface Hold {
  summary: Summary;
  /** The time until which the summary's last value counts. */
  untilMs: number;
  isUneven: boolean;
  /** Whether the value is carried through a silence that could also be an outage. */
  isAssumed: boolean;
}

/** Whether the rate of readings changes around a summary, so that the readings within it are probably not evenly spaced. */
export function isUneven(all: readonly Summary[], at: number): boolean {
  const own = all[at] as Summary;
  return own.hasBursts || (at > 0 && hasOtherRate(own, all[at - 1])) || hasOtherRate(own, all[at + 1]);
}

function hasOtherRate({ timeMs, widthMs, count }: Summary, other: Summary | undefined): boolean {
  if (other?.widthMs !== widthMs) return false;
  return Math.abs(other.timeMs - timeMs) > widthMs || Math.abs(other.count - count) > Math.max(1, count / 10);
}

/**
 * Yields each summary with the time until which its last value applies. `pages` must be in order of time. Only one page and the summaries
 * near it are kept in memory.
 */
export async function* holdsOf(pages: AsyncIterable<Summary[]> | Summary[][], nowMs: number): AsyncGenerator<Hold[]> {
  let all: Summary[] = [];
  let done = 0;
  const take = (end: number): Hold[] => {
    const holds: Hold[] = [];
    for (; done < end; done++) {
      const dueMs = holdEndMs(all, done, nowMs);
      const untilMs = Math.max(dueMs, idleEndMs(all, done, nowMs) ?? dueMs);
      holds.push({
        summary: all[done] as Summary,
        untilMs,
        isAssumed: untilMs > dueMs,
        isUneven: isUneven(all, done),
      });
    }
    return holds;
  };
  for await (const page of pages) {
    if (page.length === 0) continue;
    all = all.concat(page);
    const knownMs = all.at(-1 - NEAR_EXTRA)?.timeMs ?? Number.NEGATIVE_INFINITY;
    yield take(all.findLastIndex(({ timeMs }) => timeMs + NEAR_MS < knownMs));
    done -= all.splice(0, firstNear(all, done)).length;
  }
  yield take(all.length);
}

/** The `untilMs` of one of these summaries. */
export function heldUntilMs(all: Summary[], at: number, nowMs: number): number {
  return Math.max(holdEndMs(all, at, nowMs), idleEndMs(all, at, nowMs) ?? -Infinity);
}

/** The time of a summary's last reading, if its readings are evenly spaced. */
const lastMsOf = ({ timeMs, widthMs, count }: Summary): number => timeMs + widthMs - widthMs / count;
const pauseMsAfter = (all: Summary[], at: number): number => all[at + 1]!.timeMs - lastMsOf(all[at]!);

function holdEndMs(all: Summary[], at: number, nowMs: number): number {
  const summary = all[at] as Summary;
  const lastMs = lastMsOf(summary);
  const nextMs = all[at + 1]?.timeMs ?? Math.max(nowMs, lastMs);
  if (nextMs - lastMs <= GAP_MS_MIN || summary.steady) return nextMs;
  const usualMs = usualPauseMs(all, at);
  if (nextMs - lastMs <= GAP_PAUSES * usualMs) return nextMs;
  // Before a gap, a reading counts until the next one was due.
  if (summary.count > 1) return summary.timeMs + summary.widthMs;
  return lastMs + Math.min(usualMs, at > 0 ? pauseMsAfter(all, at - 1) : usualMs);
}

/** A plug that reports only on change is silent while its load is off, so an idle reading holds for up to a day. */
function idleEndMs(all: Summary[], at: number, nowMs: number): number | undefined {
  const { timeMs, last, max } = all[at] as Summary;
  const load = Math.max(at > 0 ? all[at - 1]!.max : 0, max, all[at + 1]?.max ?? 0);
  if (load <= LOAD_MIN || Math.abs(last) > IDLE_SHARE * load) return undefined;
  return Math.min(all[at + 1]?.timeMs ?? nowMs, timeMs + IDLE_MS_MAX);
}

function firstNear(all: Summary[], at: number): number {
  let first = at;
  while (first > 0 && all[first]!.timeMs >= all[at]!.timeMs - NEAR_MS) first--;
  return Math.max(0, first - NEAR_EXTRA);
}

function usualPauseMs(all: Summary[], at: number): number {
  let end = at + 1;
  while (end < all.length && all[end]!.timeMs <= all[at + 1]!.timeMs + NEAR_MS) end++;
  const pauses: number[] = [];
  for (let other = firstNear(all, at); other < Math.min(end + NEAR_EXTRA, all.length - 1); other++)
    if (other !== at) pauses.push(pauseMsAfter(all, other));
  const [longest = GAP_MS_MIN, second = longest] = pauses.sort((a, b) => b - a);
  return second;
}
