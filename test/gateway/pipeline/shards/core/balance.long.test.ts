import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { ShardMap } from '../../../../../core/protocol/index.ts';
import {
  type Balance,
  FACTOR_MIN,
  type LoadReport,
  movedShards,
  nextMap,
  updateBalances,
} from '../../../../../gateway/pipeline/shards/core/index.ts';
import { cases } from '../../../../support/tier.ts';

const calm: LoadReport = { readingsPerS: 100, bufferBytes: 0, bufferBytesMax: 1000, loopLagMs: 2 };
const busy: LoadReport = { ...calm, loopLagMs: 500 };

function looks(times: number, loads: Record<string, LoadReport>, before: Map<string, Balance> = new Map()) {
  let balances = before;
  for (let look = 0; look < times; look++) balances = updateBalances(balances, new Map(Object.entries(loads)));
  return balances;
}

const factorsOf = (balances: ReadonlyMap<string, Balance>): Record<string, number> =>
  Object.fromEntries([...balances].map(([gateway, { factor }]) => [gateway, factor]));

describe('weights that follow the load', () => {
  it('drop by 0.1 after three busy checks in a row, and never below 0.2', () => {
    expect(factorsOf(looks(2, { a: busy, b: calm }))).toEqual({ a: 1, b: 1 });
    expect(factorsOf(looks(3, { a: busy, b: calm }))).toEqual({ a: 0.9, b: 1 });
    expect(factorsOf(looks(90, { a: busy, b: calm }))).toEqual({ a: FACTOR_MIN, b: 1 });
  });

  it('restart the count after a check that is not busy', () => {
    const between = { ...calm, loopLagMs: 100 };
    const twice = looks(2, { a: busy, b: calm });
    expect(factorsOf(looks(2, { a: busy, b: calm }, looks(1, { a: between, b: calm }, twice)))['a']).toBe(1);
  });

  it('rise more slowly, and only when calm', () => {
    const low = looks(12, { a: busy, b: calm });
    expect(factorsOf(low)['a']).toBe(0.6);
    expect(factorsOf(looks(6, { a: calm, b: calm }, low))['a']).toBe(0.65);
    expect(factorsOf(looks(100, { a: calm, b: calm }, low))['a']).toBe(1);
  });

  it('do not change when all gateways are busy, as in a store outage', () => {
    const full = { ...calm, bufferBytes: 900 };
    expect(factorsOf(looks(30, { a: full, b: full }))).toEqual({ a: 1, b: 1 });
    expect(factorsOf(looks(30, { a: busy, b: { ...calm, loopLagMs: 100 } }))).toEqual({ a: 1, b: 1 });
  });

  it('count a gateway as busy at twice the mean ingest rate, unless it keeps up', () => {
    const much = { ...calm, readingsPerS: 9_000 };
    expect(factorsOf(looks(3, { a: much, b: calm, c: calm }))).toEqual({ a: 1, b: 1, c: 1 });
    expect(factorsOf(looks(3, { a: { ...much, loopLagMs: 100 }, b: calm, c: calm }))).toEqual({ a: 0.9, b: 1, c: 1 });
  });

  it('converge even if a gateway is permanently too weak for an equal share', () => {
    const members = ['a', 'b', 'c'];
    /** Every gateway uses the newest map and is immediately ready for all shards. */
    const reportsOf = (epoch = 0) => new Map(members.map((name) => [name, { epoch, ready: [...Array(64).keys()] }]));
    const movedPerHour = [0, 0, 0];
    let map: ShardMap | undefined;
    let balances = new Map<string, Balance>();
    for (let look = 0; look < 3 * 360; look++) {
      const factors = new Map(Object.entries(factorsOf(balances)));
      const view = { members, dead: new Set<string>(), setWeights: new Map(), factors };
      const following = () => nextMap(map, { ...view, reports: reportsOf(map?.epoch) }, 1);
      for (let next = following(); next !== undefined; next = following()) {
        if (map !== undefined) movedPerHour[Math.floor(look / 360)]! += movedShards(map, next);
        map = next;
      }
      const owned = map?.shards.filter(({ owner }) => owner === 'a').length ?? 0;
      balances = looks(1, { a: owned > 16 ? busy : calm, b: calm, c: calm }, balances);
    }
    expect(movedPerHour[0]).toBeGreaterThan(5);
    expect(Math.max(...movedPerHour.slice(1)), `moved: ${movedPerHour}`).toBeLessThanOrEqual(8);
  });

  it('stay within their limits, and move one step at a time', async () => {
    const load = fc.record({
      readingsPerS: fc.nat(20_000),
      bufferBytes: fc.nat(1_000),
      bufferBytesMax: fc.constant(1_000),
      loopLagMs: fc.nat(400),
    });
    await fc.assert(
      fc.property(fc.array(fc.dictionary(fc.constantFrom('a', 'b', 'c'), load), { maxLength: 60 }), (all) => {
        let before = new Map<string, Balance>();
        for (const loads of all) {
          const after = updateBalances(before, new Map(Object.entries(loads)));
          for (const [gateway, { factor }] of after) {
            expect(factor).toBeGreaterThanOrEqual(FACTOR_MIN);
            expect(factor).toBeLessThanOrEqual(1);
            expect(Math.abs(factor - (before.get(gateway)?.factor ?? 1))).toBeLessThan(0.11);
          }
          before = after;
        }
      }),
      { numRuns: cases(50) },
    );
  });
});
