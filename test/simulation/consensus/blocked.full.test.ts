import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { sweep } from '../../support/tier.ts';
import type { Fault } from '../world/faults/index.ts';
import { simulate } from './index.ts';
import type { Scenario } from './scenario.ts';

/** Hours of virtual time, each with its own seed. */
const HOURS = Number(process.env['LATTICE_SIM_HOURS'] ?? sweep(1, 2));
const HOUR_MS = 3_600_000;
const MEMBERS = [1, 2, 3];
const BLOCKED_MS = { min: 10, max: 200 };

/** The only load is one client's occasional writes. */
const QUIET: Scenario = {
  members: MEMBERS.length,
  spares: 0,
  storeClients: 1,
  readers: 0,
  lockClients: 0,
  keys: 1,
  thinkMs: 200,

  leaseReads: false,
  hasPace: true,
  checkpointEntries: 10_000,
  trailingEntries: 1_000,
  unreachableRate: 0,
  diskSlowness: 1,
  slowDisks: 0,
  farMembers: 0,
  wayMs: 0,
  adminEveryMs: undefined,
  script: [],
  faultsEndMs: HOUR_MS,
  isHaunted: false,
  electionsMax: 1,
};

/** Blocks each member's event loop half of the time, independently. */
function blocks(seed: number): Fault[] {
  const random = seededRandom(`blocked ${seed}`);
  const draw = (): number => BLOCKED_MS.min + random.next() * (BLOCKED_MS.max - BLOCKED_MS.min);
  return MEMBERS.flatMap((process) => {
    const faults: Fault[] = [];
    for (let atMs = draw(); atMs < HOUR_MS; atMs += draw()) {
      const forMs = draw();
      faults.push({ kind: 'pause', process, atMs, forMs });
      atMs += forMs;
    }
    return faults;
  });
}

describe('gateways whose event loops are blocked half of the time', () => {
  it(`keep their first leader for ${HOURS} hours`, { timeout: HOURS * 60_000 }, () => {
    for (let seed = 1; seed <= HOURS; seed++) {
      const { violation, counts } = simulate({ seed, profile: 'calm', faults: blocks(seed), scenario: QUIET });
      expect([violation, counts['elections']], `seed ${seed}`).toEqual([undefined, 1]);
      expect(counts['operations'], 'writes and reads').toBeGreaterThan(HOUR_MS / 1_000);
    }
  });
});
