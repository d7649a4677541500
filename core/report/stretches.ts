import { type FieldRange, holdsOf, type Source, summariesOf, timelineOf } from '../history/index.ts';
import type { Band } from './types.ts';

/** A longer pause is always a gap. Otherwise, a sensor that keeps failing would pass for one that reports rarely. */
const PAUSE_MS_MAX = 2 * 3_600_000;

/**
 * The times in which a metric's value is known, in order and cut to the range. A reading counts for as long as it does in a mean.
 * `widthMs` is that of the summary behind a stretch, and 0 for a single reading.
 */
export async function* stretchesOf(
  source: Source,
  series: FieldRange,
  stepMs: number | undefined,
  nowMs: number,
): AsyncGenerator<Band & { widthMs: number }> {
  const timeline = timelineOf((range, ms) => summariesOf(source, { ...series, ...range }, ms), series, {
    stepMs,
    minutesMax: 0,
  });
  let heldMs = 5 * 60_000;
  for await (const holds of holdsOf(timeline, nowMs)) {
    for (const { summary, untilMs } of holds) {
      const { timeMs, widthMs, min, max, last } = summary;
      const endMs = timeMs + widthMs;
      if (untilMs - endMs <= PAUSE_MS_MAX) heldMs = Math.max(0, untilMs - endMs);
      const own = { fromMs: Math.max(timeMs, series.fromMs), toMs: Math.min(endMs, series.toMs) };
      const held = { fromMs: Math.max(endMs, series.fromMs), toMs: Math.min(endMs + heldMs, series.toMs) };
      // A reading counts even if the next one has the same timestamp.
      if (own.fromMs < own.toMs || (own.fromMs === timeMs && timeMs < series.toMs)) yield { ...own, min, max, widthMs };
      if (held.fromMs < held.toMs) yield { ...held, min: last, max: last, widthMs: 0 };
    }
  }
}
