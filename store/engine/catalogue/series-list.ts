import { compareBytes } from '../../../core/inputs/line-protocol/index.ts';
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
    const added = this.log.slice(old.length).sort(byKey);
    // Merges from the end and in place, so that a long list is allocated only once.
    const merged = old.concat(added);
    for (let last = added.length - 1, end = old.length; last >= 0; last--) {
      const series = added[last] as Series;
      for (let start = 0; start < end;) {
        const middle = (start + end) >>> 1;
        if (byKey(old[middle] as Series, series) < 0) start = middle + 1;
        else for (; end > middle; end--) merged[end + last] = old[end - 1] as Series;
      }
      merged[end + last] = series;
    }
    this.#sorted = merged;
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
