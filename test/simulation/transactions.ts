import { runWorld } from '../gateway/cluster/transactions/core/world.ts';
import type { RunOptions, RunResult } from './run.ts';

/**
 * Simulates two transactions over three sites, with lost, delayed and duplicated requests, and coordinator or recovery crashes at
 * any step. Odd seeds use two-phase commit and even seeds Paxos Commit. It generates its own faults, so the profile is ignored
 * and there is no schedule to shrink.
 */
export function simulateTransactions({ seed, onLine }: RunOptions): RunResult {
  const number = Number(seed);
  const decision = number % 2 === 1 ? 'two-phase' : 'paxos';
  const { faults, outcomes } = runWorld({ seed: number, decision, faults: true });
  onLine?.(
    `decided by ${decision}: ${outcomes.map((outcome, nth) => `t${nth + 1} ${outcome ?? 'not begun'}`).join(', ')}`,
  );
  const count = (wanted: string): number => outcomes.filter((outcome) => outcome === wanted).length;
  return {
    violation: faults.length === 0 ? undefined : faults.join('; '),
    faults: [],
    hash: outcomes.join(),
    events: 0,
    virtualMs: 0,
    counts: { commits: count('commit'), aborts: count('abort') },
  };
}
