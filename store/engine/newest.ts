import type { SeriesRecord } from './catalogue/index.ts';
import { type Run, valueAt } from './columns.ts';
import { toTimeNs } from './era.ts';
import type { Field, NewestValue } from './types.ts';

/** Cached values by field id, valid for one version of the series. */
const known = new WeakMap<SeriesRecord, { version: number; values: Map<number, NewestValue> }>();

/**
 * A field's newest value, cached because dashboards poll it for every device. `runs` yields points newest first, and is called
 * only on a cache miss.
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
    for (let at = to - 1; values !== undefined && at >= from; at--) {
      const value = valueAt(values, at, field.type);
      if (value !== null) return { timeNs: toTimeNs(era, timesNs[at] as number), value };
    }
  }
  return undefined;
}
