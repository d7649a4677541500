import { expect, it } from 'vitest';
import { type ClockStatus, clockFaults, clockRows } from '../../../../core/protocol/index.ts';
import { clockStatus } from '../../../support/clocks.ts';

const clocksOf = (fields: Partial<ClockStatus>) => [{ id: 'g1', time: clockStatus({ isPinned: false, ...fields }) }];

it.each([
  [{ aheadOfWallMs: -10_800_000 }, "Mesh time is 3 h behind g1's system clock"],
  [{ aheadOfWallMs: 6_000 }, "Mesh time is 6 s ahead of g1's system clock"],
  [{ ms: 3_600_000, doubt: 'implausible' }, "g1's clock shows 1 Jan 1970, 01:00 UTC, which is before this release"],
  [{ doubt: 'behind' }, 'before a time it recorded earlier'],
  [{ doubt: 'disagrees' }, 'no majority of system clocks'],
])('reports a wrong time: %o', (fields, text) => {
  expect(clockFaults(clocksOf(fields))).toEqual([{ id: 'g1', fault: 'wrong', text: expect.stringContaining(text) }]);
});

it('shows a time that an operator set, which is no fault', () => {
  const clocks = clocksOf({ isPinned: true, aheadOfWallMs: 10_800_000 });
  expect(clockFaults(clocks)).toEqual([]);
  expect(clockRows(clocks)[0]?.pinned).toContain("An operator set mesh time, 3 h ahead of g1's system clock");
});

it('accepts a few seconds', () => {
  expect(clockFaults(clocksOf({ aheadOfWallMs: 4_000 }))).toEqual([]);
});
