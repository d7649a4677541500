/*
 * Raft types, named as in etcd's raftpb so that its test data and documentation apply. Terms, indexes and ids are integers from 0
 * to 2^53 - 1; 0 means none.
 */

/** A member's id within its group: 1 or more, or 0 for none. */
export type NodeId = number;

export const NONE: NodeId = 0;

/** Pseudo-ids of the local storage threads, the recipients of MsgStorageAppend and MsgStorageApply. */
export const LOCAL_APPEND_THREAD: NodeId = Number.MAX_SAFE_INTEGER;
export const LOCAL_APPLY_THREAD: NodeId = Number.MAX_SAFE_INTEGER - 1;

export type EntryType = 'EntryNormal' | 'EntryConfChange' | 'EntryConfChangeV2';

export interface Entry {
  term: number;
  index: number;
  type: EntryType;
  /** The entry's payload; empty in a term's first entry. Must not be modified once the entry is in a log. */
  data: Uint8Array;
}

/** State that must be durable before any message that depends on it is sent. */
export interface HardState {
  term: number;
  vote: NodeId;
  commit: number;
}

export interface SoftState {
  lead: NodeId;
  role: Role;
}

export type Role = 'StateFollower' | 'StatePreCandidate' | 'StateCandidate' | 'StateLeader';

/** The members of a group. votersOutgoing is non-empty only during a joint change. */
export interface ConfState {
  voters: NodeId[];
  learners: NodeId[];
  votersOutgoing: NodeId[];
  /** Outgoing voters that become learners when the joint configuration is left. */
  learnersNext: NodeId[];
  autoLeave: boolean;
}

export interface SnapshotMetadata {
  confState: ConfState;
  index: number;
  term: number;
}

export interface Snapshot {
  metadata: SnapshotMetadata;
  data: Uint8Array;
}

export type ConfChangeType =
  'ConfChangeAddNode' | 'ConfChangeRemoveNode' | 'ConfChangeUpdateNode' | 'ConfChangeAddLearnerNode';

/** One change of one member (the entry type EntryConfChange). */
export interface ConfChange {
  type: ConfChangeType;
  nodeId: NodeId;
  /** Opaque data for the application, for example a member's name and address. */
  context: Uint8Array;
}

export interface ConfChangeSingle {
  type: ConfChangeType;
  nodeId: NodeId;
}

export type ConfChangeTransition =
  'ConfChangeTransitionAuto' | 'ConfChangeTransitionJointImplicit' | 'ConfChangeTransitionJointExplicit';

/** Any number of changes at once, using joint consensus for more than one (the entry type EntryConfChangeV2). */
export interface ConfChangeV2 {
  transition: ConfChangeTransition;
  changes: ConfChangeSingle[];
  context: Uint8Array;
}

export type MessageType =
  | 'MsgHup'
  | 'MsgBeat'
  | 'MsgProp'
  | 'MsgApp'
  | 'MsgAppResp'
  | 'MsgVote'
  | 'MsgVoteResp'
  | 'MsgSnap'
  | 'MsgHeartbeat'
  | 'MsgHeartbeatResp'
  | 'MsgUnreachable'
  | 'MsgSnapStatus'
  | 'MsgCheckQuorum'
  | 'MsgTransferLeader'
  | 'MsgTimeoutNow'
  | 'MsgReadIndex'
  | 'MsgReadIndexResp'
  | 'MsgPreVote'
  | 'MsgPreVoteResp'
  | 'MsgStorageAppend'
  | 'MsgStorageAppendResp'
  | 'MsgStorageApply'
  | 'MsgStorageApplyResp'
  | 'MsgForgetLeader';

/** A message between members, or a local one (MsgHup, MsgBeat, MsgStorage…). Unused fields are 0, empty or absent. */
export interface Message {
  type: MessageType;
  to: NodeId;
  from: NodeId;
  term: number;
  logTerm: number;
  index: number;
  entries: Entry[];
  commit: number;
  /** Used only by MsgStorageAppend, together with `term` and `commit`. */
  vote: NodeId;
  snapshot?: Snapshot;
  reject: boolean;
  rejectHint: number;
  /** Marks a vote request as a leadership transfer, or identifies a ReadIndex request. */
  context?: Uint8Array;
  /** Messages to deliver once a MsgStorage… request is done. */
  responses?: Message[];
}

/** A read that may be answered once `index` has been applied. */
export interface ReadState {
  index: number;
  requestContext: Uint8Array;
}

/**
 * Read access to the stored log, whose tail may not be durable yet. Synchronous, so implementations keep the log in memory.
 * Throws StorageError.
 */
export interface Storage {
  initialState(): { hardState: HardState; confState: ConfState };
  /** Entries of [low, high), at most bytesMax of them together but at least one. */
  entries(low: number, high: number, bytesMax: number): Entry[];
  /** Term of the entry at that index, in [firstIndex - 1, lastIndex]. */
  term(index: number): number;
  lastIndex(): number;
  /** Index of the first available entry; earlier ones are in the snapshot. */
  firstIndex(): number;
  snapshot(): Snapshot;
}

export type StorageFault = 'compacted' | 'unavailable' | 'snapshotOutOfDate' | 'snapshotTemporarilyUnavailable';

/** An expected condition that the core handles, not a user-facing error. */
export class StorageError extends Error {
  readonly fault: StorageFault;

  constructor(fault: StorageFault) {
    super(fault);
    this.name = 'StorageError';
    this.fault = fault;
  }
}
