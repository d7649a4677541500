import type { FaultKind } from './types.ts';

/** The building blocks of a schedule: single faults and combinations. */
export type FaultPattern =
  | FaultKind
  /** Cuts all of one process's links. */
  | 'isolation'
  /** Delays the traffic of random processes one by one, then releases it in another order (FoundationDB's "swizzle-clogging"). */
  | 'swizzle'
  /** A site-wide power cut. */
  | 'blackout'
  /** Cuts only some links between members, like a half-broken switch. */
  | 'partialPartition';

/** Relative frequency of each pattern. */
export type FaultWeights = Partial<Record<FaultPattern, number>>;

const LOSSY: FaultWeights = { loss: 3, duplication: 2, reordering: 2, slowNetwork: 2 };
const PARTITIONS: FaultWeights = { partition: 4, cut: 3, isolation: 3, partialPartition: 2, swizzle: 3 };
const CRASHES: FaultWeights = { crash: 8, blackout: 1 };
const PAUSES: FaultWeights = { pause: 1 };
const CLOCKS: FaultWeights = { clockStep: 1, clockDrift: 2 };
const DISKS: FaultWeights = { slowDisk: 3, fullDisk: 2, diskErrors: 1, crash: 2 };

/** Corruption of synced data has its own profile, because a group cannot survive it on a majority of disks. */
export const FAULT_PROFILES = {
  calm: {},
  lossy: LOSSY,
  partitions: PARTITIONS,
  crashes: CRASHES,
  pauses: PAUSES,
  clocks: CLOCKS,
  disks: DISKS,
  corruption: { corruption: 2, crash: 4 },
  everything: { ...LOSSY, ...PARTITIONS, ...DISKS, ...CRASHES, ...CLOCKS, pause: 5 },
} satisfies Record<string, FaultWeights>;

export type FaultProfile = keyof typeof FAULT_PROFILES;
