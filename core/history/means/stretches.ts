import type { TimeRange } from '../selection.ts';
import type { Source } from '../source.ts';
import { type FieldRange, summaryReader } from '../summaries.ts';
import { holdsOf } from './holds.ts';
import { timelineOf } from './timeline.ts';

/** `widthMs` is that of the summary behind it, and 0 for a value that is held. */
export type Stretch = TimeRange & Record<'min' | 'mean' | 'max' | 'widthMs', number> & { isAssumed?: boolean };

/** The times in which a metric's value is known, as in a mean. They are in order, may be empty, and extend beyond the range. */
export async function* stretchesOf(source: Source, series: FieldRange, nowMs: number, stepMs?: number) {
  const read = summaryReader(source, series);
  for await (const holds of holdsOf(timelineOf(read, series, { stepMs, minutesMax: 0 }), nowMs)) {
    const stretches: Stretch[] = [];
    holds.forEach(({ summary, untilMs, isAssumed }) => {
      const { timeMs, widthMs, min, max, sum, count, last } = summary;
      // A reading counts even if the next one has the same timestamp.
      const toMs = Math.max(untilMs, timeMs + 1);
      const fromMs = Math.min(timeMs + widthMs, toMs);
      const mean = Math.max(min, Math.min(max, sum / count));
      if (widthMs > 0) stretches.push({ fromMs: timeMs, toMs: fromMs, min, mean, max, widthMs });
      stretches.push({ fromMs, toMs, min: last, mean: last, max: last, widthMs: 0, isAssumed });
    });
    yield stretches;
  }
}
