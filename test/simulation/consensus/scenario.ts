import type { Random } from '../../../core/base/random/index.ts';
import type { FaultProfile } from '../world/faults/index.ts';
import type { PlannedChange } from './clients/script.ts';

/** The parameters that a seed determines, apart from the faults. */
export interface Scenario {
  members: number;
  spares: number;
  storeClients: number;
  /** The first this many store clients only read. */
  readers: number;
  lockClients: number;
  keys: number;
  thinkMs: number;
  leaseReads: boolean;
  hasPace: boolean;
  checkpointEntries: number;
  trailingEntries: number;
  unreachableRate: number;
  /** Sync time as a multiple of an SSD's, which is about 1 ms. An SD card may take hundreds of times as long. */
  diskSlowness: number;
  /** The first this many members have a slow disk. */
  slowDisks: number;
  /** The last this many members are remote: their messages take wayMs each way. */
  farMembers: number;
  wayMs: number;
  /** Undefined for no random membership changes. */
  adminEveryMs: number | undefined;
  /** Scheduled membership changes. */
  script: readonly PlannedChange[];
  /** Puts an earlier image of one member's disk back. The random faults then begin at `faultsFromMs`. */
  rollback?: { process: number; imageAtMs: number; atMs: number; faultsFromMs: number };
  /** All faults have ended by this time. */
  faultsEndMs: number;
  /** Whether to inject faults into each leader right after its election; see haunting.ts. */
  isHaunted: boolean;
  /** Maximum number of elections allowed in the run. */
  electionsMax: number;
}

/** Constant membership changes, with little other activity to mask their effects. */
export const RESTLESS: Partial<Scenario> = {
  members: 3,
  spares: 6,
  adminEveryMs: 80,
  storeClients: 4,
  lockClients: 0,
  thinkMs: 15,
  leaseReads: false,
  checkpointEntries: 6,
  trailingEntries: 1,
};

export function scenarioOf(random: Random, profile: FaultProfile): Scenario {
  const roll = random.next();
  const members = roll < 0.65 ? 3 : roll < 0.93 ? 5 : 7;
  const checkpointEntries = Math.round(5 * 40 ** random.next());
  // A member with a corrupt disk stays down, so that profile makes no membership changes.
  const hasAdmin = random.next() < 0.5 && profile !== 'corruption';
  return {
    members,
    spares: hasAdmin ? 2 : 0,
    storeClients: 2 + random.below(3),
    readers: 0,
    lockClients: random.next() < 0.5 ? 0 : 2 + random.below(2),
    keys: 1 + random.below(4),
    thinkMs: 10 * 8 ** random.next(),
    leaseReads: random.next() < 0.35,
    hasPace: random.next() < 0.5,
    checkpointEntries,
    trailingEntries: random.below(checkpointEntries),
    unreachableRate: random.next() < 0.3 ? 0.02 : 0,
    adminEveryMs: hasAdmin ? 150 * 6 ** random.next() : undefined,
    script: [],
    faultsEndMs: 1_500 + random.below(2_500),
    isHaunted: profile === 'everything' && random.next() < 0.2,
    electionsMax: Number.POSITIVE_INFINITY,
    diskSlowness: 20 * 20 ** random.next(),
    slowDisks: random.next() < 0.1 ? 1 + random.below(9) : 0,
    farMembers: random.next() < 0.1 ? 1 + random.below(members) : 0,
    wayMs: 5 * 30 ** random.next(),
  };
}
