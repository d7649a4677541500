import { JointConfig, NodeSet } from '../quorum/index.ts';
import type { NodeId } from '../types.ts';

export interface TrackerConfig {
  readonly voters: JointConfig;
  /** Leave a joint configuration automatically once it is committed. */
  readonly autoLeave: boolean;
  /** Members that receive the log but do not vote. Disjoint from both sets of voters. */
  readonly learners: NodeSet;
  /** Outgoing voters that become learners when the joint configuration is left. Until then they are only voters. */
  readonly learnersNext: NodeSet;
}

/** Builds a config from copies of the given sets; the rest are empty. */
export function trackerConfig(
  members: {
    voters?: Iterable<NodeId>;
    votersOutgoing?: Iterable<NodeId>;
    learners?: Iterable<NodeId>;
    learnersNext?: Iterable<NodeId>;
    autoLeave?: boolean;
  } = {},
): TrackerConfig {
  return {
    voters: new JointConfig(members.voters, members.votersOutgoing),
    autoLeave: members.autoLeave ?? false,
    learners: new NodeSet(members.learners),
    learnersNext: new NodeSet(members.learnersNext),
  };
}
