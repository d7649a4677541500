import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../../core/random/index.ts';
import { ProbeOrder, sample } from '../../../../../gateway/cluster/membership/core/probe-order.ts';

const names = (count: number): string[] => Array.from({ length: count }, (_, nth) => `g${nth}`);
const all = (): boolean => true;

describe('ProbeOrder', () => {
  it('comes to each member once a round, in an order that differs', () => {
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 40 }), fc.nat(), (count, seed) => {
        const order = new ProbeOrder(seededRandom(seed));
        order.setNames(new Set(names(count)));
        const rounds = [0, 1, 2].map(() => Array.from({ length: count }, () => order.next(all)));
        for (const round of rounds) expect(round.toSorted()).toEqual(names(count).toSorted());
        if (count >= 20) expect(rounds[1]).not.toEqual(rounds[0]);
        if (count < 8) expect(rounds[1]).toEqual(rounds[0]);
      }),
    );
  });

  it('takes in who is new in the round under way or the next, and leaves out who is gone or not to be probed', () => {
    const order = new ProbeOrder(seededRandom(1));
    order.setNames(new Set(['a', 'b']));
    order.next(all);
    order.setNames(new Set(['b', 'c', 'd']));
    const seen = new Set(Array.from({ length: 6 }, () => order.next((name) => name !== 'd')));
    expect([...seen].toSorted()).toEqual(['b', 'c']);
    expect(order.next(() => false)).toBeUndefined();
    order.setNames(new Set());
    expect(order.next(all)).toBeUndefined();
  });

  it('lets one come next out of turn, once', () => {
    const order = new ProbeOrder(seededRandom(1));
    order.setNames(new Set(names(30)));
    order.promote('g7');
    order.promote('g7');
    order.promote('nobody');
    order.setNames(new Set(names(20)));
    expect(order.next(all)).toBe('g7');
    const round = Array.from({ length: 20 }, () => order.next(all));
    expect(new Set(round).size).toBe(20);
  });
});

describe('sample', () => {
  it('takes so many different ones of those that are wanted', () => {
    fc.assert(
      fc.property(fc.integer({ min: 0, max: 60 }), fc.integer({ min: 0, max: 5 }), fc.nat(), (count, wanted, seed) => {
        const isWanted = (name: string): boolean => name !== 'g1';
        const taken = sample(names(count), wanted, seededRandom(seed), isWanted);
        expect(new Set(taken).size).toBe(taken.length);
        expect(taken).not.toContain('g1');
        if (count <= 24) expect(taken).toHaveLength(Math.min(wanted, Math.max(0, count - (count > 1 ? 1 : 0))));
      }),
    );
  });
});
