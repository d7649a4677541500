import { expect, test, vi } from 'vitest';
import { settlePolicy } from '../../../gateway/outputs/index.ts';

test('a policy with a sub-day retention is changed once, not at each check', async () => {
  const query = vi.fn(async () => []);
  const wanted = { database: 'lattice', name: '1m', keepMs: 2.3 * 86_400_000 };
  const policy = { name: '1m', keepMs: 198_720_000, isDefault: false };
  const { signal } = new AbortController();
  expect(await settlePolicy({ query }, wanted, [policy], signal)).toBe(false);
  expect(await settlePolicy({ query }, wanted, [{ ...policy, keepMs: 86_400_000 }], signal)).toBe(true);
  expect(query.mock.calls).toEqual([
    ['ALTER RETENTION POLICY "1m" ON "lattice" DURATION 198720s SHARD DURATION 1d', signal],
  ]);
});
