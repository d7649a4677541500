import { DAY_MS } from '../../../core/base/time/units.ts';
import { type FieldRange, type Source, summariesOf } from '../../../core/history/index.ts';
import type { Day } from '../../../core/history/report/types.ts';
import type { Conversion } from '../../../core/protocol/units/index.ts';

/** Whether a stored value is a failed probe's, given the last one that was not. */
export type IsError = (value: number, trusted?: number) => boolean;

/** A summary hides the steps to its extremes, so they are trusted within this distance of the last trusted value. */
const SUMMARY_SWING = 40;

/** A source that skips a failed probe's values, and a sentence that says so. Undefined if `days`, the series' figures, have none. */
export async function withoutErrors(
  source: Source,
  { isError, unit, ...range }: FieldRange & { isError?: IsError; unit: Conversion },
  days: Day[],
  stepMs: number | undefined,
): Promise<{ source: Source; caveat: string } | undefined> {
  const extremes = days.flatMap(({ figures }) => (figures ? [unit.store(figures.min), unit.store(figures.max)] : []));
  if (!isError || !extremes.some((value) => [undefined, ...extremes].some((other) => isError(value, other))))
    return undefined;
  const spells: { fromMs: number; toMs: number; value: number }[] = [];
  let [trusted, wasError] = [Number.NaN, false];
  for await (const page of summariesOf(source, { ...range, fromMs: range.fromMs - DAY_MS }, stepMs)) {
    for (const { timeMs, widthMs, min, max, last } of page) {
      const value = [min, max].find(
        (each) => isError(each, trusted) && !(widthMs > 0 && Math.abs(each - trusted) <= SUMMARY_SWING),
      );
      const toMs = timeMs + (widthMs || 1);
      if (value === undefined) trusted = last;
      else spells.push({ fromMs: timeMs, ...(wasError && spells.pop()), toMs, value });
      wasError = value !== undefined;
    }
  }
  const values = new Set(spells.filter(({ toMs }) => toMs > range.fromMs).map(({ value }) => unit.field(value)));
  if (values.size === 0) return undefined;
  const omits: Source['omits'] = ({ timeMs, widthMs }) => {
    // Binary search for the first spell that ends after the summary begins.
    let [low, high] = [0, spells.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      [low, high] = spells[middle]!.toMs > timeMs ? [low, middle] : [middle + 1, high];
    }
    return (spells[low]?.fromMs ?? Infinity) < timeMs + (widthMs || 1);
  };
  const listed = `${[...values].slice(0, 5).join(', ')} ${unit.symbol}`.trim();
  return {
    source: { ...source, omits },
    caveat: `Readings that jumped to a failed probe's error value (${listed}) count as missing.`,
  };
}
