import { expect, test } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { type Coordinator, Session } from '../../../gateway/cluster/coordination/index.ts';

test('a session whose lease grant was slow, as during an election, is renewed in time', async () => {
  const clock = new VirtualClock();
  const lease = { id: '1', ttlMs: 1_000 };
  const granted = Promise.withResolvers<typeof lease>();
  const coordinator = { grantLease: () => granted.promise, keepAlive: async () => lease, revokeLease: async () => {} };
  const opening = Session.open(coordinator as Partial<Coordinator> as Coordinator, { clock, random: seededRandom(1) });
  clock.advance(800);
  granted.resolve(lease);
  const session = await opening;
  for (let ms = 0; ms < 3_000; ms += 10) {
    clock.advance(10);
    await new Promise(setImmediate);
  }
  expect(session.isLost).toBe(false);
  await session.close();
});
