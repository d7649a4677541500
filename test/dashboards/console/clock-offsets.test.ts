import { expect, it } from 'vitest';
import { clockRows } from '../../../core/protocol/index.ts';
import { ClockOffsetLog } from '../../../dashboards/console/model/clock-offsets.ts';
import { clockStatus, unsynchronised } from '../../support/clocks.ts';

const [behind, unset] = clockRows([
  { id: 'g1', time: clockStatus({ behindMs: 2 }) },
  { id: 'g2', time: unsynchronised() },
]);

it('keeps an hour of offsets, one in five seconds, of the clocks that are synchronized', () => {
  const log = new ClockOffsetLog();
  for (let ms = 0; ms <= 7_200_000; ms += 2_500) for (const row of [behind!, unset!]) log.add(row, ms);
  const { gateways } = log.snapshot(7_200_000);
  expect(gateways.map(({ id, points }) => [id, points.length, points[0]])).toEqual([['g1', 720, [3_605_000, -2]]]);
});

it('stays in order when the wall clock is set back', () => {
  const log = new ClockOffsetLog();
  for (const ms of [10_000, 60_000, 20_000]) log.add(behind!, ms);
  expect(log.snapshot(20_000).gateways[0]?.points.map(([ms]) => ms)).toEqual([10_000, 20_000]);
});
