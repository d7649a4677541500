import { LatticeError } from '../../../../../core/base/errors/index.ts';
import type { NodeId } from '../types.ts';
import type { Inflights } from './inflights.ts';

/**
 * Probe: send one append and wait for the response. Replicate: stream appends, with `next` ahead of the acknowledgements.
 * Snapshot: send nothing until the snapshot has arrived or failed.
 */
export type ProgressState = 'StateProbe' | 'StateReplicate' | 'StateSnapshot';

export interface ProgressOptions {
  match: number;
  next: number;
  inflights: Inflights;
  isLearner: boolean;
  recentActive: boolean;
}

/** The leader's view of one member's log. Based on etcd-io/raft, tracker/progress.go. */
export class Progress {
  /** Highest index at which the follower's log is known to match the leader's. Always below `next`. */
  match: number;
  next: number;
  state: ProgressState = 'StateProbe';
  /** In StateSnapshot the index of the snapshot that was sent, else 0. */
  pendingSnapshot = 0;
  /** Whether the member has responded since the last quorum check. */
  recentActive: boolean;
  /** Appends are paused until an append or heartbeat response arrives. */
  msgAppFlowPaused = false;
  isLearner: boolean;
  readonly inflights: Inflights;
  #sentCommit = 0;

  constructor({ match, next, inflights, isLearner, recentActive }: ProgressOptions) {
    this.match = match;
    this.next = next;
    this.inflights = inflights;
    this.isLearner = isLearner;
    this.recentActive = recentActive;
  }

  /** Copies this progress. The copy shares `inflights` with the original. */
  clone(): Progress {
    const copy = new Progress(this);
    copy.state = this.state;
    copy.pendingSnapshot = this.pendingSnapshot;
    copy.msgAppFlowPaused = this.msgAppFlowPaused;
    copy.#sentCommit = this.#sentCommit;
    return copy;
  }

  /** Probes from after the snapshot if one was sent, otherwise from after `match`. */
  becomeProbe(): void {
    const arrived = this.state === 'StateSnapshot' ? this.pendingSnapshot : 0;
    this.#become('StateProbe');
    this.next = Math.max(this.match, arrived) + 1;
    this.#sentCommit = Math.min(this.#sentCommit, this.next - 1);
  }

  becomeReplicate(): void {
    this.#become('StateReplicate');
    this.next = this.match + 1;
  }

  becomeSnapshot(snapshotIndex: number): void {
    this.#become('StateSnapshot');
    this.pendingSnapshot = snapshotIndex;
    this.next = snapshotIndex + 1;
    this.#sentCommit = snapshotIndex;
  }

  /** Records that an append with that many entries, starting at `next`, was sent. Throws INTERNAL in StateSnapshot. */
  sentEntries(entries: number, bytes: number): void {
    switch (this.state) {
      case 'StateReplicate':
        if (entries > 0) {
          this.next += entries;
          this.inflights.add(this.next - 1, bytes);
        }
        this.msgAppFlowPaused = this.inflights.isFull;
        return;
      case 'StateProbe':
        if (entries > 0) this.msgAppFlowPaused = true;
        return;
      case 'StateSnapshot':
        throw new LatticeError('INTERNAL', 'entries sent while a snapshot is on its way');
    }
  }

  /** Whether sending this commit index could advance the follower's commit index. */
  canBumpCommit(index: number): boolean {
    // The follower cannot commit beyond next - 1, so once that was sent a higher index has no effect.
    return index > this.#sentCommit && this.#sentCommit < this.next - 1;
  }

  sentCommit(commit: number): void {
    this.#sentCommit = commit;
  }

  /** Records an acknowledged index. Returns false if it is not new. */
  maybeUpdate(index: number): boolean {
    if (index <= this.match) return false;
    this.match = index;
    this.next = Math.max(this.next, index + 1);
    this.msgAppFlowPaused = false;
    return true;
  }

  /**
   * Lowers `next` after the follower rejected an append following index `rejected`. `matchHint` is where the logs may match.
   * Returns false for a stale rejection.
   */
  maybeDecrTo(rejected: number, matchHint: number): boolean {
    if (this.state === 'StateReplicate') {
      if (rejected <= this.match) return false;
      this.next = this.match + 1;
      this.#sentCommit = Math.min(this.#sentCommit, this.next - 1);
      return true;
    }
    // Only one append is in flight while probing, so a rejection of any other is stale.
    if (this.next - 1 !== rejected) return false;
    this.next = Math.max(Math.min(rejected, matchHint + 1), this.match + 1);
    this.#sentCommit = Math.min(this.#sentCommit, this.next - 1);
    this.msgAppFlowPaused = false;
    return true;
  }

  get isPaused(): boolean {
    return this.state === 'StateSnapshot' || this.msgAppFlowPaused;
  }

  /** One line in etcd's status format, for example "StateReplicate match=11 next=15 paused inflight=3[full]". */
  toString(): string {
    const { count, isFull } = this.inflights;
    return [
      `${this.state} match=${this.match} next=${this.next}`,
      this.isLearner ? ' learner' : '',
      this.isPaused ? ' paused' : '',
      this.pendingSnapshot > 0 ? ` pendingSnap=${this.pendingSnapshot}` : '',
      this.recentActive ? '' : ' inactive',
      count > 0 ? ` inflight=${count}${isFull ? '[full]' : ''}` : '',
    ].join('');
  }

  #become(state: ProgressState): void {
    this.msgAppFlowPaused = false;
    this.pendingSnapshot = 0;
    this.state = state;
    this.inflights.reset();
  }
}

/** Each member's replication progress. Must be sorted by id, because messages are sent in iteration order. */
export type ProgressMap = ReadonlyMap<NodeId, Progress>;
