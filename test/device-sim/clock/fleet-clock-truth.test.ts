import { expect, it } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { createFleet, parseScenario } from '../../../device-sim/index.ts';
import type { Truth } from '../../../device-sim/truth/index.ts';

it('a clock is set at the ground-truth time, however long the fleet took to start', async () => {
  const clock = new VirtualClock(1_763_800_000_000);
  const truths: Truth[] = [];
  const stamps: { ts: number; trueMs: number }[] = [];
  const jump = { atS: 10, byMs: 1_000_000 };
  const fleet = await createFleet(
    parseScenario({
      seed: 1,
      fleets: [{ kind: 'simulated', count: 1, intervalMs: 100, qos: 0, clock: { jumps: [jump] } }],
    }),
    {
      clock,
      onTruth: (truth) => truths.push(truth),
      createLink: (_plan, events) => ({
        isUp: true,
        publish: (kind, payload) => {
          if (kind === 'state') stamps.push({ ts: JSON.parse(payload).ts, trueMs: clock.wallMs() });
          return true;
        },
        start: () => events.up('mqtt://broker'),
        stop: async () => {},
      }),
    },
  );
  // Simulate the longest delay for a subscriber to start.
  clock.advance(5_000);
  fleet.start();
  for (let ms = 0; ms < 15_000; ms += 100) clock.advance(100);
  const [told] = truths;
  const set = stamps.find(({ ts, trueMs }) => ts - trueMs > jump.byMs / 2);
  const atS = ((set?.trueMs ?? 0) - (told?.fromMs ?? 0)) / 1_000;
  expect(atS).toBeGreaterThanOrEqual(jump.atS);
  expect(atS).toBeLessThan(jump.atS + 1);
});
