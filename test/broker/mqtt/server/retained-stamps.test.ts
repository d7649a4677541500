import { expect, it } from 'vitest';
import { RetainedStamps } from '../../../../broker/mqtt/server/retained-stamps.ts';
import { type Clock, HlcClock } from '../../../../core/base/time/index.ts';

function start() {
  const time = { nowMs: 1_000_000 };
  const clock = { wallMs: () => time.nowMs, monotonicMs: () => time.nowMs, setTimer: () => ({ cancel() {} }) } as Clock;
  const stamps = new RetainedStamps(clock, new HlcClock({ clock }));
  return { time, stamps, claimMs: time.nowMs - 5_000 };
}

it('dates the messages that waited during a freeze before it, in their order', () => {
  const { time, stamps, claimMs } = start();
  stamps.start();
  const before = stamps.next(claimMs);
  time.nowMs += 10_000;
  const late = [stamps.next(claimMs), stamps.next(claimMs)];
  expect(late.map(Math.floor)).toEqual([1_000_000, 1_000_000]);
  expect(late[0]).toBeGreaterThan(before);
  expect(late[1]).toBeGreaterThan(late[0]!);
  expect(Math.floor(stamps.next(time.nowMs)), 'a new connection').toBe(time.nowMs);
  time.nowMs += 600;
  expect(Math.floor(stamps.next(claimMs))).toBe(time.nowMs);
});

it('uses the present time on a broker without peers', () => {
  const { time, stamps } = start();
  stamps.next();
  time.nowMs += 10_000;
  expect(Math.floor(stamps.next())).toBe(time.nowMs);
});
