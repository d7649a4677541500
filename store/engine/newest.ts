import type { SeriesRecord } from './catalogue/index.ts';
import { type Run, valueAt } from './columns.ts';
import { toTimeNs } from './era.ts';
import type { Field, NewestValue } from './types.ts';

/** By the field's place, as they were found when the series had that version. */
const known = new WeakMap<SeriesRecord, { version: number; values: Map<number, NewestValue> }>();

/**
 * The newest value of a field of a series, which dashboards show of every device and ask for again and again. `runs` gives the points, the latest first;
 * it is called when the series has changed since the last time.
 */
export function newestValue(series: SeriesRecord, field: Field, runs: () => Iterable<Run>): NewestValue | undefined {
  let entry = known.get(series);
  if (entry?.version !== series.version) {
    entry = { version: series.version, values: new Map() };
    known.set(series, entry);
  }
  const value = entry.values.get(field.id) ?? newestIn(runs(), field);
  if (value !== undefined) entry.values.set(field.id, value);
  return value;
}

function newestIn(runs: Iterable<Run>, field: Field): NewestValue | undefined {
  for (const { era, timesNs, from, to, column } of runs) {
    const values = column(field.id);
    for (let at = to - 1; at >= from; at--) {
      const value = valueAt(values, at, field.type);
      if (value !== null) return { timeNs: toTimeNs(era, timesNs[at] as number), value };
    }
  }
  return undefined;
}
