import { expect, test } from 'vitest';
import { windowOf } from '../../../store/influxql/select/windows.ts';

const HOUR_NS = 3_600_000_000_000n;
const toNs = (text: string): bigint => BigInt(Date.parse(text)) * 1_000_000n;

test.each([
  ['Europe/Berlin', 2n, '2026-10-25T00:00:00Z', '2026-10-25T03:00:00Z'],
  ['Atlantic/Azores', 24n, '2026-10-25T00:00:00Z', '2026-10-26T01:00:00Z'],
  ['America/New_York', 24n, '2026-11-01T04:00:00Z', '2026-11-02T05:00:00Z'],
  // The repeated hour gets two separate windows.
  ['Europe/Berlin', 1n, '2026-10-25T00:00:00Z', '2026-10-25T01:00:00Z'],
  ['Europe/Berlin', 1n, '2026-10-25T01:00:00Z', '2026-10-25T02:00:00Z'],
])('%s: all of a window of %i h has the same window when clocks are set back, from %s', (timeZone, hours, from, to) => {
  const grid = { interval: { lengthNs: hours * HOUR_NS, offsetNs: 0n }, timeZone, fromNs: 0n, toNs: 2n ** 62n };
  const window = { startNs: toNs(from), endNs: toNs(to) };
  for (let at = window.startNs; at < window.endNs; at += HOUR_NS / 2n) expect(windowOf(grid, at)).toEqual(window);
});
