import { compareBytes } from '../../../core/line-protocol/index.ts';
import type { Series } from '../types.ts';

const logs = new WeakMap<readonly Series[], readonly Series[]>();

export const byKey = (a: Series, b: Series): number => compareBytes(a.key, b.key);

/** A measurement's series, to which one can be added without sorting or indexing the others again. */
export class SeriesList {
  /** In the order of addition. */
  readonly log: Series[];
  #sorted: readonly Series[] = [];

  constructor(series: Iterable<Series>) {
    this.log = [...series];
  }

  /** An immutable snapshot, sorted by key bytes as influxd lists them. */
  get sorted(): readonly Series[] {
    const old = this.#sorted;
    if (old.length === this.log.length) return old;
    const merged: Series[] = [];
    let at = 0;
    for (const series of this.log.slice(old.length).sort(byKey)) {
      for (let end = old.length; at < end; ) {
        const middle = (at + end) >>> 1;
        if (byKey(old[middle] as Series, series) > 0) end = middle;
        else while (at <= middle) merged.push(old[at++] as Series);
      }
      merged.push(series);
    }
    this.#sorted = merged.concat(old.slice(at));
    logs.set(this.#sorted, this.log);
    return this.#sorted;
  }
}

/** Returns a cached fold over immutable lists of series. For a later snapshot of a SeriesList, it adds only the new series. */
export function cachedFold<T>(
  create: () => T,
  add: (result: T, series: Series, name: string) => void,
): (some: readonly Series[], name?: string) => T {
  const cache = new WeakMap<readonly Series[], Map<string, { result: T; count: number }>>();
  return (some, name = '') => {
    const shared = logs.get(some);
    const log = shared?.length === some.length ? shared : some;
    const folds = cache.get(log) ?? new Map<string, { result: T; count: number }>();
    const fold = folds.get(name) ?? { result: create(), count: 0 };
    cache.set(log, folds.set(name, fold));
    while (fold.count < log.length) add(fold.result, log[fold.count++] as Series, name);
    return fold.result;
  };
}
