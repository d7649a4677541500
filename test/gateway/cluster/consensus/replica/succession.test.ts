import { expect, test } from 'vitest';
import { Succession } from '../../../../../gateway/cluster/consensus/replica/succession.ts';

/** The ticks, out of the next twenty, at which the member is due to campaign. */
function turnsOf(id: number, leader: number, voters: number[]): number[] {
  const succession = new Succession(id);
  succession.leaderDied(leader, voters, 100);
  return Array.from({ length: 20 }, (_, nth) => 101 + nth).filter((tick) => succession.isDue(tick));
}

test('the voters campaign in turn, each once', () => {
  expect(turnsOf(1, 2, [1, 2, 3, 4])).toEqual([101]);
  expect(turnsOf(3, 2, [1, 2, 3, 4])).toEqual([103]);
  expect(turnsOf(4, 2, [1, 2, 3, 4])).toEqual([105]);
});

test('a non-voter does not campaign', () => {
  expect(turnsOf(5, 2, [1, 2, 3])).toEqual([]);
});

test('nobody campaigns once there is a leader', () => {
  const succession = new Succession(1);
  succession.leaderDied(2, [1, 2, 3], 100);
  succession.settled();
  expect(succession.isDue(200)).toBe(false);
});
