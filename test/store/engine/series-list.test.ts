import { expect, test, vi } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { byKey, cachedFold, SeriesList } from '../../../store/engine/catalogue/series-list.ts';
import type { Series } from '../../../store/engine/index.ts';

const keysOf = (some: readonly Series[]) => some.map(({ key }) => key);

test('snapshots are sorted and never change, and a fold visits each series once', () => {
  const random = seededRandom('series list');
  const list = new SeriesList([]);
  const add = vi.fn((keys, { key }) => keys.push(key));
  const fold = cachedFold((): string[] => [], add);
  const snapshots: [readonly Series[], string[]][] = [];
  for (let round = 0; round < 60; round++) {
    while (random.below(5) > 0) list.log.push({ key: `m,d=${random.below(1_000)}-${list.log.length}` } as Series);
    snapshots.push([list.sorted, keysOf(list.log.toSorted(byKey))]);
    expect(fold(list.sorted)).toEqual(keysOf(list.log));
  }
  expect(add).toHaveBeenCalledTimes(list.log.length);
  for (const [sorted, keys] of snapshots) {
    expect(keysOf(sorted)).toEqual(keys);
    expect(fold(sorted).toSorted()).toEqual(keys);
  }
});
