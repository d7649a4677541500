import type { Random } from '../../../../core/base/random/index.ts';
import type { History } from '../history.ts';
import type { LockWatch } from '../lock-watch.ts';
import type { Observer } from '../observer.ts';

/** The environment shared by a simulated group's clients. */
export interface ClientSurroundings {
  observer: Observer;
  history: History;
  locks: LockWatch;
  /** Process ids of current and potential members. */
  processes: readonly number[];
  /** Number of keys that the clients contend for. */
  keys: number;
  hasLeaseReads: boolean;
  /** True time, for the history. */
  nowMs: () => number;
  /** Whether messages have been duplicated. */
  isDoubled: () => boolean;
  /** Once true, clients start no new operations. */
  isOver: () => boolean;
  /** Process id of the resource that the lock protects. */
  resource: number;
}

/** Picks a process to call: usually a member, sometimes a former or future one. */
export function pickMember({ observer, processes }: ClientSurroundings, random: Random): number {
  const { members } = observer;
  if (members.length === 0 || random.next() < 0.1) return processes[random.below(processes.length)] as number;
  return Number(members[random.below(members.length)]?.name.slice(2));
}
