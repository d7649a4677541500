import { expect, it } from 'vitest';
import { type ByteEntry, ByteTable, keyOf } from '../../../../core/base/bytes/index.ts';
import { Cache, interned } from '../../../../core/base/structures/index.ts';

interface Entry extends ByteEntry<Entry> {}
const [cache, table] = [new Cache<string, true>(1_000), new ByteTable<Entry>(1_000)];

it("keeps a cache within its limit when Map's own methods insert", () => {
  const small = new Cache<number, number>(2);
  expect([1, 2, 3].map((key) => small.getOrInsertComputed(key, () => -key))).toEqual([-1, -2, -3]);
  expect([small.getOrInsert(1, 0), small.getOrInsert(4, 0), small.size]).toEqual([-1, 0, 2]);
});

it.each([
  { name: 'Cache', find: (key: string) => cache.get(key), add: (key: string) => cache.set(key, true) },
  {
    name: 'ByteTable',
    find: (key: string) => table.find(Buffer.from(key), 0, Buffer.byteLength(key)),
    add: (key: string) => table.add({ bytes: keyOf(key), next: undefined }),
  },
])('$name mostly hits when too many keys come in turn, and adapts to new keys', ({ find, add }) => {
  const misses = (prefix: string, keys: number, rounds: number): number => {
    let count = 0;
    for (let at = 0; at < keys * rounds; at++) if (!find(prefix + (at % keys)) && add(prefix + (at % keys))) count++;
    return count;
  };
  const share = misses('d', 1_100, 20) / 22_000;
  expect(share).toBeGreaterThan(0.09);
  expect(share).toBeLessThan(0.25);
  misses('küche', 500, 20);
  expect(misses('küche', 500, 1)).toBe(0);
});

it('shares equal values only', () => {
  // Earlier tests in this process may have filled the cache, which then ignores up to 8,000 attempts to add a key.
  for (let attempt = 0; attempt < 8_000; attempt++) interned([0, 1]);
  expect(interned([0, 1])).toBe(interned([0, 1]));
  expect(interned(['0', '1'])).toEqual(['0', '1']);
});
