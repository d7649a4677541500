import { expect, test } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { decodeBatch } from '../../../core/hub/points.ts';
import { encodeReceipt, readSection } from '../../../core/hub/readings.ts';
import { SimSite } from '../../../device-sim/sites/sim-site.ts';

test.each([1, 2, 3])('a simulated site counts only what a failing hub has synced (seed %i)', async (seed) => {
  const random = seededRandom(String(seed));
  const synced = new Set<string>();
  let unsynced: string[] = [];
  let layout: Uint8Array | undefined;
  let [epoch, round] = [1, 0];
  const fails = () => round < 100 && random.below(5) === 0;
  const site = new SimSite(
    {
      async send([live]) {
        if (fails()) throw new Error('unreachable');
        if (fails()) [epoch, unsynced, layout] = [epoch + 1, [], undefined];
        for (const key of unsynced) synced.add(key);
        const batch = readSection(live!.body, layout);
        if (batch === undefined) return [new Uint8Array()];
        layout = batch.layout;
        unsynced = decodeBatch(batch, 'shop').map(({ tags, timeNs }) => `${tags['device']} ${timeNs}`);
        return [encodeReceipt({ rejected: 0, flush: { epoch, dueMs: round + 1, checkedMs: round } })];
      },
    },
    { devices: 3, intervalMs: 1_000 },
    random.fork('site'),
  );
  for (; round < 105; round++) {
    if (round < 100) site.sample(1.8e12 + round * 1_000, round * 1_000);
    await site.send().catch((error) => expect(error.message).toBe('unreachable'));
    expect(site.counts.stored).toBeLessThanOrEqual(synced.size);
  }
  expect(site.counts).toEqual({ taken: 300, stored: 300, rejected: 0 });
  expect(site.hasUnconfirmed).toBe(false);
});
