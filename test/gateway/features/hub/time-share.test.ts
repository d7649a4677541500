import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { TimeShare } from '../../../../gateway/features/hub/time-share.ts';

it('delays only the site whose work took long', async () => {
  const clock = new VirtualClock();
  const [share, startMs] = [new TimeShare(clock), clock.monotonicMs()];
  const elapsedMs = () => clock.monotonicMs() - startMs;
  await share.run('shop', () => clock.advance(100));
  const next = share.run('shop', elapsedMs);
  expect(await share.run('barn', elapsedMs)).toBe(100);
  clock.advance(900);
  expect(await next).toBe(1_000);
});
