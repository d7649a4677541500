import { expect, it } from 'vitest';
import { LateShares } from '../../../../broker/federation/stream/late-shares.ts';

function lateShares(filters: string[]) {
  const dropped = [];
  const shares = new Map(filters.map((filter) => [filter, ['b']]));
  const interest = { hasShares: true, groupsWithdrawn: 0, routeOf: () => ({ shares }) };
  const late = new LateShares({
    interest,
    outlet: { allows: () => true },
    routes: () => ({ nextHop: (node) => node }),
    onDropped: (...drop) => dropped.push(drop),
  });
  return { late, dropped, interest };
}
const messages = (count: number) => Array.from({ length: count }, (_, sequence) => ({ topic: 't', sequence }));

it("keeps a stand-in's choice, and tells it of the stream's", () => {
  const filter = '$share/g/t';
  const { late } = lateShares([filter]);
  const record = messages(2);
  expect(late.choose(filter, 0, 'lost')).toBe('lost');
  late.assign(record, ['b']);
  expect(record.map(({ shares }) => shares)).toEqual([[{ filter, broker: 'lost' }], [{ filter, broker: 'b' }]]);
  expect(late.choose(filter, 1, 'lost')).toBe('b');
});

it('does not count the messages that a broker missed while it had no member as its own', () => {
  const filter = '$share/g/t';
  const { late, interest } = lateShares([filter]);
  late.assign([{ topic: 't', sequence: 10 }], ['b']);
  interest.groupsWithdrawn += 1;
  late.assign([{ topic: 't', sequence: 900 }], ['b']);
  expect([10, 500, 900].map((sequence) => late.choose(filter, sequence, 'a'))).toEqual(['b', 'a', 'b']);
});

it('counts the shares that do not fit in a frame', () => {
  const { late, dropped } = lateShares([`$share/${'g'.repeat(1_007)}/t`]);
  const record = messages(3_000);
  late.assign(record, ['b']);
  expect(record.filter(({ shares }) => shares !== undefined)).toHaveLength(2_560);
  expect(dropped).toEqual([['b', 'shares', 440]]);
});
