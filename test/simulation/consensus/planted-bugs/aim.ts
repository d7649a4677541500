import type { Random } from '../../../../core/base/random/index.ts';
import type { Fault } from '../../world/faults/index.ts';
import type { Scenario } from '../scenario.ts';

/* Scenarios and fault schedules that target a specific bug. Any member may lead, so only some seeds hit the leader. */

/** Fixed membership, with store clients only. */
export const PLAIN: Partial<Scenario> = {
  members: 3,
  spares: 0,
  lockClients: 0,
  adminEveryMs: undefined,
  leaseReads: false,
  hasPace: false,
  unreachableRate: 0,
  slowDisks: 0,
  farMembers: 0,
  checkpointEntries: 1_000,
  keys: 1,
};

/** Process ids of store clients. The members and the resource have the lower ids. */
export function clientsFrom(nth: number, count: number, processes: number): number[] {
  return Array.from({ length: count }, (_, at) => processes + 2 + nth + at);
}

/** Picks `count` distinct members. */
export function someOf(random: Random, members: number, count: number): number[] {
  const rest = Array.from({ length: members }, (_, nth) => 1 + nth);
  return Array.from({ length: count }, () => rest.splice(random.below(rest.length), 1)[0] as number);
}

interface CutOff {
  /** Picks the processes to isolate, each time. */
  side: () => number[];
  endMs: number;
  /** Also pauses the side's first process. A paused leader still believes that it leads when it resumes. */
  isPaused?: boolean;
}

/** Repeatedly isolates one side for long enough that the others elect a new leader. */
export function cutOffAgain(random: Random, { side, endMs, isPaused }: CutOff): Fault[] {
  const faults: Fault[] = [];
  for (let atMs = 500 + random.below(100); atMs + 500 < endMs; atMs += 650 + random.below(100)) {
    const its = side();
    faults.push({ kind: 'partition', atMs, side: its, forMs: 500 });
    if (isPaused) faults.push({ kind: 'pause', atMs, process: its[0] as number, forMs: 350 });
  }
  return faults;
}

interface Deposal {
  /** Number of store clients isolated with the member. */
  clients: number;
  /** Slowdown of the member's disk, so that entries are still being written when they are replaced. */
  slowness?: number;
  /** Restarts the member soon after the partition heals. */
  isRestarted?: boolean;
  /** Crashes another member as the partition heals, to force a further change of leader. */
  isSucceeded?: boolean;
}

/** Temporarily isolates one of three members with some clients. If it leads, it accumulates unreplicated entries. */
export function deposedLeader(random: Random, { clients, slowness, isRestarted, isSucceeded }: Deposal): Fault[] {
  const [process, other] = someOf(random, 3, 2) as [number, number];
  const atMs = 600;
  const forMs = 300 + random.below(200);
  const endMs = atMs + forMs;
  const faults: Fault[] = [{ kind: 'partition', atMs, side: [process, ...clientsFrom(0, clients, 3)], forMs }];
  if (slowness !== undefined) {
    faults.push({ kind: 'slowDisk', atMs: atMs - 20, process, factor: slowness, forMs: forMs + 20 });
  }
  if (isSucceeded) faults.push({ kind: 'crash', atMs: endMs - 20, process: other, powerCut: false, forMs: 300 });
  if (isRestarted) {
    faults.push({ kind: 'crash', atMs: endMs + 40 + random.below(120), process, powerCut: false, forMs: 50 });
  }
  return faults.toSorted((one, next) => one.atMs - next.atMs);
}
