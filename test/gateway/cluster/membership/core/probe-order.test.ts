import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { ProbeOrder, sample } from '../../../../../gateway/cluster/membership/core/probe-order.ts';

const names = (count: number): string[] => Array.from({ length: count }, (_, nth) => `g${nth}`);
const all = (): boolean => true;

describe('ProbeOrder', () => {
  it('visits each member once per round, in varying order', async () => {
    await fc.assert(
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

  it('adds a new member in this round or the next, and skips removed or excluded ones', () => {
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

  it('probes one member out of turn, once', () => {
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
  it('picks the requested number of distinct eligible items', async () => {
    await fc.assert(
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
