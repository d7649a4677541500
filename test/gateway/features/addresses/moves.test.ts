import { expect, it } from 'vitest';
import { DAY_MS, HOUR_MS } from '../../../../core/base/time/units.ts';
import {
  type Addresses,
  hasOnlyShrunk,
  type Move,
  moveFinding,
  stateAfter,
  wasLastHeardAt,
  withNetwork,
} from '../../../../gateway/features/addresses/moves.ts';

const at = (saved: Addresses | undefined, served: string[], nowMs: number, heardMs = nowMs): Addresses =>
  withNetwork(saved, { given: served.slice(0, 1), served }, { nowMs, lossOf: () => ({ heardMs, atMs: nowMs }) });
const first = at(undefined, ['a'], 0);

it('counts only a lost address as a move, until it is back', () => {
  expect(at(first, ['b', 'a'], 10).moves).toEqual([]);
  const back = at(at(first, ['b'], 10), ['a'], 20);
  expect(back).toMatchObject({ hosts: { a: 0 }, moves: [{ from: 'b' }] });
  expect([5, 15, 25].map((seenMs) => wasLastHeardAt(back.moves[0] as Move, seenMs))).toEqual([false, true, false]);
});

it('expects devices that fell silent with the old router, but not weeks before', () => {
  const stateOn = (day: number) => {
    const [move] = at(at(first, ['a'], day * DAY_MS), ['b'], day * DAY_MS, 0).moves;
    return stateAfter(move as Move, { seenMs: 0, limitMs: HOUR_MS }, (day + 1) * DAY_MS);
  };
  expect([1, 14].map(stateOn)).toEqual(['missing', 'gone']);
});

it('waits a day for a device that reports only changes', () => {
  const move = at(first, ['b'], 0).moves[0] as Move;
  const states = [1, 2].map((days) => stateAfter(move, { seenMs: 0, limitMs: null }, days * DAY_MS));
  expect(states).toEqual(['awaited', 'missing']);
});

it('does not take old readings for new ones after a boot with an earlier time', () => {
  expect(wasLastHeardAt(at(first, ['b'], 10, 500).moves[0] as Move, 500)).toBe(true);
});

it('limits the moves and the names', () => {
  const names = Array.from({ length: 50 }, (_, number) => `n${number}`);
  expect(names.reduce((saved, host) => at(saved, [host], 1), first).moves).toHaveLength(20);
  expect(moveFinding(['a'], [], names).reason).toMatch(/lost its address a, and 50 devices .* and 30 more\.$/);
});

it("does not ask for a removed node's address back", () => {
  const removed = at({ ...first, hosts: { a: 0, b: 0 } }, ['a'], HOUR_MS);
  expect([removed, at(first, ['b'], HOUR_MS)].map(hasOnlyShrunk)).toEqual([true, false]);
  expect(moveFinding(['b'], ['a'], ['fan'], true).reason).toMatch(
    /no longer has the address b.* Enter a in any that used it: fan/,
  );
});
