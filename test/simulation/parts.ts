import { simulateClock as clock } from './clock/index.ts';
import { simulate as consensus } from './consensus/index.ts';
import { RESTLESS } from './consensus/scenario.ts';
import { simulateMembership as membership } from './membership/index.ts';
import type { RunOptions, RunResult } from './run.ts';
import { simulateState as state } from './state/index.ts';
import { simulateTransactions as transactions } from './transactions.ts';
import type { FaultProfile } from './world/faults/index.ts';

/** The simulations, by name. */
export const PARTS: Record<string, (options: RunOptions) => RunResult> = {
  consensus,
  /** Consensus with constant membership changes. */
  reconfiguration: (options) => consensus({ ...options, scenario: RESTLESS }),
  transactions,
  clock,
  membership,
  state,
};

/** Even seeds use `everything`; odd seeds cycle through the other profiles. */
const IN_TURN = [
  'everything',
  'calm',
  'lossy',
  'partitions',
  'crashes',
  'pauses',
  'clocks',
  'disks',
] as const satisfies readonly FaultProfile[];

/** The selectable profiles. `corruption` affects one disk only, since a group cannot survive it on a majority. */
export const PROFILES = [...IN_TURN, 'corruption'] as const satisfies readonly FaultProfile[];

export function profileOf(seed: number): FaultProfile {
  if (seed % 2 === 0) return 'everything';
  return IN_TURN[1 + (((seed - 1) / 2) % (IN_TURN.length - 1))] as FaultProfile;
}
