import { expect, it } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { FaultyClock } from '../../../device-sim/clock/clock-fault.ts';

it('a faulty clock is ahead from the start and drifts, and its monotonic clock drifts alike', () => {
  const machine = new VirtualClock(1_000_000);
  machine.advance(500);
  const faulty = new FaultyClock(machine, { offsetMs: 250, ppm: 100 });
  expect(faulty.wallMs() - machine.wallMs()).toBe(250);
  expect(faulty.monotonicMs()).toBe(500);
  machine.advance(1_000_000);
  expect(faulty.wallMs() - machine.wallMs()).toBeCloseTo(350, 6);
  expect(faulty.monotonicMs()).toBeCloseTo(500 + 1_000_100, 6);
});

it('a clock that somebody sets jumps, and its monotonic clock does not', () => {
  const machine = new VirtualClock(1_000_000);
  const jumps = [
    { atS: 10, byMs: 3_600_000 },
    { atS: 20, byMs: -5_000 },
  ];
  const faulty = new FaultyClock(machine, { offsetMs: 0, ppm: 0, jumps });
  const ahead = [9, 1, 10].map((seconds) => {
    machine.advance(seconds * 1_000);
    return faulty.wallMs() - machine.wallMs();
  });
  expect(ahead).toEqual([0, 3_600_000, 3_595_000]);
  expect(faulty.monotonicMs()).toBe(machine.monotonicMs());
});
