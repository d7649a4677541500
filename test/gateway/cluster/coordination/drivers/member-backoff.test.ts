import { expect, test } from 'vitest';
import { VirtualClock } from '../../../../../core/base/time/index.ts';
import { MemberBackoff } from '../../../../../gateway/cluster/coordination/drivers/etcd/member-backoff.ts';

test('a failed etcd member is skipped while others remain, and retried when all have failed', async () => {
  const clock = new VirtualClock();
  const resting = new MemberBackoff(clock);
  const [a, b] = [resting.policyOf('a'), resting.policyOf('b')];
  const ask = (policy: typeof a, fault?: string) =>
    policy
      .execute(() => (fault === undefined ? 'answer' : Promise.reject(new Error(fault))))
      .catch((error: Error) => error.message);
  const away = '14 UNAVAILABLE: No connection established';
  expect(await ask(a, away)).toBe(away);
  expect(await ask(a)).toContain('trying another member');
  expect(await ask(b, 'a fault of the request')).toBe('a fault of the request');
  expect(await ask(b)).toBe('answer');
  expect(await ask(b, away)).toBe(away);
  // Both members have now failed, so the backoff skips neither of them.
  expect(await ask(a)).toBe('answer');
  expect(await ask(b)).toContain('trying another member');
  clock.advance(1_000);
  expect(await ask(b)).toBe('answer');
});
