import type { Raft } from './raft.ts';
import type { Progress, TrackerConfig } from './tracker/index.ts';
import type { HardState, NodeId, SoftState } from './types.ts';

export interface BasicStatus {
  id: NodeId;
  hardState: HardState;
  softState: SoftState;
  /** The highest log index that the application has confirmed as applied. */
  applied: number;
  leadTransferee: NodeId;
  readsDropped: number;
}

export interface Status extends BasicStatus {
  config: TrackerConfig;
  /** A copy of each member's replication progress; empty unless this member is the leader. */
  progress: Map<NodeId, Progress>;
}

export function basicStatus(raft: Raft): BasicStatus {
  return {
    id: raft.id,
    hardState: raft.hardState(),
    softState: raft.softState(),
    applied: raft.log.applied,
    leadTransferee: raft.leadTransferee,
    readsDropped: raft.readsDropped,
  };
}

export function status(raft: Raft): Status {
  const progress = new Map<NodeId, Progress>();
  if (raft.role === 'StateLeader') {
    for (const [id, member] of raft.tracker.progress) progress.set(id, member.clone());
  }
  return { ...basicStatus(raft), config: raft.tracker.config, progress };
}
