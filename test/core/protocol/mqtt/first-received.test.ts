import { expect, it } from 'vitest';
import { FIRST_RECEIVED } from '../../../../core/protocol/index.ts';

const NOW_MS = 1_800_000_000_000;
const HOUR_MS = 3_600_000;

it.each([
  ['clocks that agree', NOW_MS - HOUR_MS, NOW_MS - 800, NOW_MS - HOUR_MS],
  ['a sender that is a day behind', NOW_MS - 25 * HOUR_MS, NOW_MS - 24 * HOUR_MS, NOW_MS - HOUR_MS],
  ['a sender that is a day ahead', NOW_MS + 23 * HOUR_MS, NOW_MS + 24 * HOUR_MS, NOW_MS - HOUR_MS],
  ['a sender whose clock is unset', 5_000, 5_000 + HOUR_MS, NOW_MS - HOUR_MS],
  ['a sender that is 3 s behind', NOW_MS - HOUR_MS - 3_000, NOW_MS - 3_000, NOW_MS - HOUR_MS],
  ['a sender that is 10 s ahead', NOW_MS + 4_000, NOW_MS + 10_000, NOW_MS - 6_000],
  ['no time of sending', NOW_MS - HOUR_MS, undefined, NOW_MS - HOUR_MS],
  ['a time after the arrival', NOW_MS + 4_000, undefined, NOW_MS],
  ['a time from before the clock was set', 5_000, NOW_MS, NOW_MS],
])('reads the first receive time with %s', (_, receivedMs, sentMs, expected) =>
  expect(FIRST_RECEIVED.timeOf(FIRST_RECEIVED.encode(receivedMs, sentMs), NOW_MS)).toBe(expected),
);

it("takes the last broker's property", () => {
  const properties = [FIRST_RECEIVED.encode(5, 10), FIRST_RECEIVED.encode(NOW_MS - 9_000, NOW_MS)];
  expect(FIRST_RECEIVED.timeOf(Buffer.concat(properties), NOW_MS)).toBe(NOW_MS - 9_000);
});

it('gives a past time for every truncation and every changed byte', () => {
  const whole = FIRST_RECEIVED.encode(NOW_MS - HOUR_MS, NOW_MS);
  for (let at = 0; at < whole.length; at++) {
    expect(FIRST_RECEIVED.timeOf(whole.subarray(0, at), NOW_MS)).toBe(NOW_MS);
    for (const byte of [0, 0x20, 0x39, 0xff])
      expect(FIRST_RECEIVED.timeOf(Buffer.from(whole).fill(byte, at, at + 1), NOW_MS)).toBeLessThanOrEqual(NOW_MS);
  }
});
