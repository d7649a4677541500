import { expect, it } from 'vitest';
import { Quota } from '../../../../core/base/structures/index.ts';

function fill(quota: Quota, account: string): number {
  let taken = 0;
  while (quota.take(account)) taken++;
  return taken;
}

it('gives one account the whole limit, and each later one a part of the reserve', () => {
  const quota = new Quota('things', 1_000);
  expect(['a', 'b', 'c', 'a'].map((account) => fill(quota, account))).toEqual([1_000, 100, 20, 0]);
  expect(quota.refusals().at(-1)).toEqual({ limit: 'things', account: 'a', count: 2 });
  quota.add('a', -1_000);
  expect(fill(quota, 'b')).toBe(880);
});

it('limits many accounts together, and the list of their refusals', () => {
  const quota = new Quota('things', 80);
  for (let nth = 0; nth < 1_000; nth++) quota.take(`d${nth}`);
  expect([quota.used, quota.refusals().length]).toEqual([89, 10]);
});
