import { describe, expect, it } from 'vitest';
import { sweep } from '../../support/tier.ts';
import { profileOf } from '../parts.ts';
import { simulate } from './index.ts';
import { RESTLESS } from './scenario.ts';

/** `npm run simulate` runs more seeds. */
const SEEDS = Number(process.env['LATTICE_SIM_SEEDS'] ?? sweep(30, 150));

describe('a simulated group of gateways', () => {
  it(`keeps what it promises under ${SEEDS} schedules of faults`, () => {
    const total = new Map<string, number>();
    for (let seed = 1; seed <= SEEDS; seed++) {
      const profile = profileOf(seed);
      const result = simulate({ seed, profile });
      expect(result.violation, `seed ${seed}, profile ${profile}`).toBeUndefined();
      for (const [name, count] of Object.entries(result.counts)) total.set(name, (total.get(name) ?? 0) + count);
    }
    console.log(Object.fromEntries(total));
    // Check that the runs exercised each feature.
    expect(total.get('elections')).toBeGreaterThan(SEEDS * 1.5);
    expect(total.get('operations')).toBeGreaterThan(SEEDS * 50);
    expect(total.get('snapshotsRestored')).toBeGreaterThan(SEEDS / 4);
    expect(total.get('operationsFenced')).toBeGreaterThan(0);
    expect(total.get('undecidedHistories')).toBeLessThanOrEqual(SEEDS / 100);
  });

  it('continues without a member whose disk is corrupt, which does not appear healthy', () => {
    let disksLost = 0;
    for (let seed = 1; seed <= SEEDS / 3; seed++) {
      const { violation, counts } = simulate({ seed, profile: 'corruption' });
      expect(violation, `seed ${seed}`).toBeUndefined();
      disksLost += counts['disksLost'] ?? 0;
    }
    expect(disksLost).toBeGreaterThan(SEEDS / 15);
  });

  it('keeps every committed entry when one of three members is rolled back, and faults follow', () => {
    const group = { members: 3, adminEveryMs: undefined, slowDisks: 0, farMembers: 0, isHaunted: false };
    const outcomes = new Set<number | undefined>();
    for (let seed = 1; seed <= SEEDS / 2; seed++) {
      const rollback = {
        process: 1 + (seed % 3),
        imageAtMs: 50 + ((seed * 97) % 700),
        atMs: 1_000,
        faultsFromMs: 2_000,
      };
      const scenario = { ...group, rollback, faultsEndMs: 4_000 };
      const { violation, counts } = simulate({ seed, profile: 'everything', scenario });
      expect(violation, `seed ${seed}`).toBeUndefined();
      outcomes.add(counts['rollbacksFound']);
    }
    // Both outcomes must occur. A follower's rollback is detected (1), and it stays out of the cluster. A former leader's is not (0), since
    // it has acknowledged nothing to its successor, and it catches up.
    expect(outcomes).toEqual(new Set([0, 1]));
  });

  it('keeps it while members come and go all the time', () => {
    for (let seed = 1; seed <= SEEDS / 2; seed++) {
      const profile = profileOf(seed);
      const { violation } = simulate({ seed, profile, scenario: RESTLESS });
      expect(violation, `seed ${seed}, profile ${profile}`).toBeUndefined();
    }
  });

  it('has clients that wait long enough for distant members with slow disks', () => {
    const far = { members: 7, farMembers: 7, wayMs: 150 };
    const slow = { slowDisks: 9, diskSlowness: 400, hasPace: false, faultsEndMs: 3_000 };
    for (const seed of [8_000_032, 8_000_113, 8_000_149, 8_000_191]) {
      const { violation } = simulate({ seed, profile: 'everything', scenario: { ...far, ...slow } });
      expect(violation, `seed ${seed}`).toBeUndefined();
    }
  });

  it('is deterministic for the same seed', () => {
    for (const seed of [2, 4, 11]) {
      const lines: string[] = [];
      const first = simulate({ seed, profile: 'everything', onLine: (line) => lines.push(line) });
      const again: string[] = [];
      const second = simulate({ seed, profile: 'everything', onLine: (line) => again.push(line) });
      expect(second.hash).toBe(first.hash);
      expect(again).toEqual(lines);
      expect(second.counts).toEqual(first.counts);
    }
    const hashes = new Set([1, 2, 3, 4].map((seed) => simulate({ seed, profile: 'calm' }).hash));
    expect(hashes.size).toBe(4);
  });
});
