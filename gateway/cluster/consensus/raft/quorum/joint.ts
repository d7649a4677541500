import type { NodeId } from '../types.ts';
import { MajorityConfig } from './majority.ts';
import { NodeSet } from './node-set.ts';
import type { AckedIndex, VoteResult } from './types.ts';

/**
 * Two sets of voters that both need a majority during a membership change (section 4.3 of Ongaro's thesis). Otherwise the
 * outgoing set is empty. Based on etcd-io/raft, quorum/joint.go.
 */
export class JointConfig {
  readonly incoming: MajorityConfig;
  readonly outgoing: MajorityConfig;

  constructor(incoming: Iterable<NodeId> = [], outgoing: Iterable<NodeId> = []) {
    this.incoming = new MajorityConfig(incoming);
    this.outgoing = new MajorityConfig(outgoing);
  }

  get isJoint(): boolean {
    return this.outgoing.size > 0;
  }

  has(id: NodeId): boolean {
    return this.incoming.has(id) || this.outgoing.has(id);
  }

  ids(): NodeSet {
    return new NodeSet([...this.incoming, ...this.outgoing]);
  }

  /** The highest index that a majority of both the incoming and the outgoing voters have. Infinity without voters. */
  committedIndex(ackedIndex: AckedIndex): number {
    return Math.min(this.incoming.committedIndex(ackedIndex), this.outgoing.committedIndex(ackedIndex));
  }

  /** The vote is won if both the incoming and the outgoing voters approve, and lost if either set rejects it. */
  voteResult(votes: ReadonlyMap<NodeId, boolean>): VoteResult {
    const incoming = this.incoming.voteResult(votes);
    const outgoing = this.outgoing.voteResult(votes);
    if (incoming === outgoing) return incoming;
    return incoming === 'VoteLost' || outgoing === 'VoteLost' ? 'VoteLost' : 'VotePending';
  }

  /** "(1 2 3)", and "(1 2 3)&&(1 2 4)" while the members change. */
  toString(): string {
    return this.isJoint ? `${this.incoming}&&${this.outgoing}` : this.incoming.toString();
  }
}
