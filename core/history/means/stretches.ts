import type { TimeRange } from '../selection.ts';
import type { Source } from '../source.ts';
import { type FieldRange, summariesOf } from '../summaries.ts';
import { holdsOf } from './holds.ts';
import { type ReadSummaries, timelineOf } from './timeline.ts';

/** `widthMs` is that of the summary behind it, and 0 for a value that is held. */
export type Stretch = TimeRange & Record<'min' | 'mean' | 'max' | 'widthMs', number> & { isAssumed?: boolean };

/** The times in which a metric's value is known, as in a mean. They are in order, may be empty, and extend beyond the range. */
export async function* stretchesOf(source: Source, series: FieldRange, nowMs: number, stepMs?: number) {
  const read: ReadSummaries = (range, ms) => summariesOf(source, { ...series, ...range }, ms);
  for await (const holds of holdsOf(timelineOf(read, series, { stepMs, minutesMax: 0 }), nowMs)) {
    yield holds.flatMap(({ summary, untilMs, isAssumed }): Stretch[] => {
      const { timeMs, widthMs, min, max, sum, count, last } = summary;
      // A reading counts even if the next one has the same timestamp.
      const toMs = Math.max(untilMs, timeMs + 1);
      const fromMs = Math.min(timeMs + widthMs, toMs);
      const held = { fromMs, toMs, min: last, mean: last, max: last, widthMs: 0, isAssumed };
      const mean = Math.max(min, Math.min(max, sum / count));
      return widthMs === 0 ? [held] : [{ fromMs: timeMs, toMs: fromMs, min, mean, max, widthMs }, held];
    });
  }
}
