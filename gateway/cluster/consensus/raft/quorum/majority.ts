import type { NodeId } from '../types.ts';
import { NodeSet } from './node-set.ts';
import type { AckedIndex, VoteResult } from './types.ts';

/**
 * A set of voters that decides by majority. The empty set approves everything, so that a joint configuration with an empty half
 * behaves like its other half. Based on etcd-io/raft, quorum/majority.go.
 */
export class MajorityConfig extends NodeSet {
  /** The highest index that more than half of the voters have. Infinity without voters. */
  committedIndex(ackedIndex: AckedIndex): number {
    if (this.size === 0) return Number.POSITIVE_INFINITY;
    const acked: number[] = [];
    for (const id of this) acked.push(ackedIndex(id) ?? 0);
    acked.sort((a, b) => b - a);
    return acked[this.size >> 1]!;
  }

  /** The result of the votes so far (true is yes). Voters missing from the map may still vote either way. */
  voteResult(votes: ReadonlyMap<NodeId, boolean>): VoteResult {
    if (this.size === 0) return 'VoteWon';
    let yes = 0;
    let missing = 0;
    for (const id of this) {
      const vote = votes.get(id);
      if (vote === undefined) missing++;
      else if (vote) yes++;
    }
    const quorum = (this.size >> 1) + 1;
    if (yes >= quorum) return 'VoteWon';
    return yes + missing >= quorum ? 'VotePending' : 'VoteLost';
  }
}
