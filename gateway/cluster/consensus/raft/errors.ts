/** Why a call was rejected. None of these harms the group: the caller retries, here or on another member. */
export type RaftFault =
  /** No leader is known, the leader is stepping down, or the limit of uncommitted bytes was reached. */
  | 'proposalDropped'
  /** A local-only message type arrived from the network. */
  | 'stepLocalMessage'
  /** A response from a non-member. */
  | 'stepPeerNotFound'
  /** The configuration is inconsistent or out of range. */
  | 'invalidConfig';

/** A recoverable error that the caller of RawNode must handle. */
export class RaftError extends Error {
  readonly fault: RaftFault;

  constructor(fault: RaftFault, message: string) {
    super(message);
    this.name = 'RaftError';
    this.fault = fault;
  }
}

/**
 * A Raft safety invariant is violated: the log was lost or modified externally, or the core has a bug. The process must stop,
 * since continuing could undo committed entries.
 */
export class RaftInvariantError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'RaftInvariantError';
  }
}
