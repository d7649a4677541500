/*
 * Integrates power over time. A reading holds until the next one (a left Riemann sum), which also suits devices that report only changes.
 * A pause that is far longer than the device's usual one is a gap, in which nothing is counted. Only earlier readings decide that, so a new
 * reading never changes a computed step. See docs/design/counters.md.
 */
import { bucketStart, DAY_MS, HOUR_MS, MINUTE_MS } from '../../base/time/index.ts';
import { GAP_MS_MIN, GAP_PAUSES } from '../means/holds.ts';
import { type Calibration, calibrationAt, calibrationOf, intendedScale, type TotalPages } from './totals.ts';
import type { Note, Usage } from './window.ts';

const PAUSE_MS_MAX = 25 * HOUR_MS;
/** The usual pause is learned from this many hours with readings, within this time. */
const MEMORY = { hours: 24, spanMs: 5 * DAY_MS };
export const STANDBY_KW = 0.005;
/** A load was switched off if it fell to 0, or from above `loadKw` to at most STANDBY_KW within a few readings. */
const OFF = { loadKw: 0.05, readingsMax: 3, holdMsMax: 7 * DAY_MS };
/** Older readings do not affect a step. */
export const POWER_LOOK_BACK_MS = 8 * DAY_MS;

/** The state from which integration resumes. It can be stored as JSON. */
export interface PowerTail {
  lastMs: number;
  /** The time up to which energy is counted: `lastMs`, or the end of its rollup. */
  countedMs: number;
  kw: number;
  readingsSinceLoad: number;
  isSwitchedOff: boolean;
  /** The longest pause that ended in each recent hour. */
  pauses: [hourMs: number, pauseMs: number][];
}

interface PowerOptions {
  kwPerUnit: number;
  calibrations?: readonly Calibration[] | undefined;
  /** The start of the pages' range, if there are earlier readings. The time from then to the first reading is a gap. */
  silentFromMs?: number | undefined;
}

/** Yields the energy between successive readings, in kWh. Resumes from `end.tail`, and keeps its state there. */
export async function* energiesOf(
  pages: TotalPages,
  { kwPerUnit, calibrations = [], silentFromMs }: PowerOptions,
  end: { tail?: PowerTail | undefined },
): AsyncGenerator<Usage[]> {
  const steps: Usage[] = [];
  const present = calibrations.at(-1)?.scale ?? 1;
  const add = (fromMs: number, toMs: number, kw: number, note?: Note): void => {
    const factor = Math.abs(intendedScale(calibrations, calibrationAt(calibrations, fromMs)) / present);
    if (fromMs < toMs) steps.push({ fromMs, toMs, amount: (kw * (toMs - fromMs)) / HOUR_MS / factor, factor, note });
  };
  for await (const page of pages) {
    for (const { timeMs, widthMs, min, max, sum, count, last, raw } of page) {
      // The present scale's sign applies to the past too, as for a counter, so that a scale of -1 corrects a reversed clamp.
      const own =
        calibrationOf(calibrations, raw, last) ?? calibrationAt(calibrations, timeMs + Math.max(0, widthMs - 1));
      const scale = own?.scale ?? 1;
      const toKw = Math.sign(scale * present) * kwPerUnit * Math.abs(intendedScale(calibrations, own) / scale);
      const { tail } = end;
      if (tail) {
        const [untilMs, note] = holdOf(tail, timeMs);
        add(tail.countedMs, untilMs, tail.kw, note);
        add(untilMs, timeMs, 0, 'gap');
        remember(tail, timeMs);
      } else add(silentFromMs ?? timeMs, timeMs, 0, 'gap');
      // A rollup hides how long each reading lasted, and its import and export cancel out.
      const isRough = widthMs > MINUTE_MS || min * max < 0;
      if (widthMs > 0) add(timeMs, timeMs + widthMs, (sum / count) * toKw, isRough ? 'estimated' : undefined);
      const kw = last * toKw;
      const readingsSinceLoad =
        Math.max(min * toKw, max * toKw) > OFF.loadKw ? 0 : (tail?.readingsSinceLoad ?? OFF.readingsMax) + count;
      const isStandby = kw > 0 && kw <= STANDBY_KW && readingsSinceLoad <= OFF.readingsMax;
      end.tail = {
        lastMs: timeMs + widthMs - widthMs / count,
        countedMs: timeMs + widthMs,
        kw,
        readingsSinceLoad,
        isSwitchedOff: (kw === 0 || isStandby) && (kw !== tail?.kw || min < max),
        pauses: tail?.pauses ?? [],
      };
    }
    yield steps.splice(0);
  }
}

/** The time until which the last reading counts, if the next one is at `nextMs`. */
function holdOf({ lastMs, countedMs, isSwitchedOff, pauses }: PowerTail, nextMs: number): [number, Note?] {
  const pauseMs = nextMs - lastMs;
  if (pauseMs <= GAP_MS_MIN) return [nextMs];
  // The median of the hours' longest pauses, so that neither bursts of readings nor a few outages define it.
  const recent = pauses.flatMap(([hourMs, ms]) => (lastMs - hourMs <= MEMORY.spanMs ? ms : [])).sort((a, b) => a - b);
  const usualMs = recent[(recent.length - 1) >> 1] ?? 0;
  if (pauseMs <= Math.min(GAP_PAUSES * usualMs || HOUR_MS + GAP_MS_MIN, PAUSE_MS_MAX)) return [nextMs];
  // A plug that reports only changes is silent while its load is off, which cannot be distinguished from an outage.
  if (isSwitchedOff && pauseMs <= OFF.holdMsMax) return [nextMs, 'estimated'];
  // Before a gap, a reading counts until the next one was due at the earliest.
  return [Math.max(countedMs, Math.round(lastMs + (recent[0] ?? 0)))];
}

function remember({ lastMs, pauses }: PowerTail, nextMs: number): void {
  const [hourMs, pauseMs, newest] = [bucketStart(nextMs, HOUR_MS), nextMs - lastMs, pauses.at(-1)];
  if (pauseMs > PAUSE_MS_MAX) return;
  if (newest?.[0] === hourMs) newest[1] = Math.max(newest[1], pauseMs);
  else if (pauses.push([hourMs, pauseMs]) > MEMORY.hours) pauses.shift();
}
