/*
 * The coordination interface: a small linearizable KV store with leases, transactions and watches, in etcd's terms. Built-in
 * Raft, etcd, ZooKeeper and the test fake implement it and share one contract test suite.
 */

import type {
  Consistency,
  KeyRange,
  KeyValue,
  Lease,
  Transaction,
  TransactionResult,
  WatchBatch,
} from '../protocol/kv-store.ts';

export interface CallOptions {
  /** Time until the call fails with COORDINATION_TIMEOUT, in which case it may or may not have taken effect. Default 5,000. */
  timeoutMs?: number;
  /** Aborts the call like a timeout. A call that was not sent yet fails with COORDINATION_UNAVAILABLE. */
  signal?: AbortSignal;
  /**
   * Idempotency key of a forwarded change, which is then applied once however often, and at whichever gateway, it is retried. A
   * client counts from 1 and has at most 48 in flight. Built-in Raft and ZooKeeper support it; etcd ignores it.
   */
  requestId?: { client: string; sequence: number };
}

export interface ReadOptions extends CallOptions {
  /** Default `linearizable`. */
  consistency?: Consistency;
  /** As of this revision; default the newest. Rejects with REVISION_COMPACTED or REVISION_IN_FUTURE. */
  revision?: number;
  limit?: number;
}

export interface CoordinatorStatus {
  driver: string;
  /** The leader's name, as far as this member knows it. An external engine may have a leader without disclosing it. */
  leader?: string;
  term: number;
  revision: number;
  /** The oldest retained revision. Absent for etcd, which does not report it. */
  compactedRevision?: number;
  members: { name: string; role: 'voter' | 'learner' }[];
}

/**
 * Calls reject with a LatticeError: COORDINATION_UNAVAILABLE (no majority is reachable; nothing changed), COORDINATION_TIMEOUT
 * (the change may have been applied), LEASE_NOT_FOUND, REVISION_COMPACTED, REVISION_IN_FUTURE, or COORDINATION_REJECTED (too
 * large or malformed; retrying will not help).
 */
export interface Coordinator {
  /** The revision of this process's replica, if it has one. A caller that polls for keys can skip its reads while this is unchanged. */
  readonly localRevision?: number;
  get(key: string, options?: ReadOptions): Promise<KeyValue | undefined>;
  /** Reads the keys in the range, with their values, in key order. */
  range(range: KeyRange, options?: ReadOptions): Promise<{ keyValues: KeyValue[]; revision: number; hasMore: boolean }>;
  put(key: string, value: string, options?: CallOptions & { leaseId?: string }): Promise<{ revision: number }>;
  delete(range: KeyRange, options?: CallOptions): Promise<{ revision: number; deleted: number }>;
  transaction(transaction: Transaction, options?: CallOptions): Promise<TransactionResult>;
  /**
   * Saves Raft's commit index to disk, so that serializable reads include every change acknowledged so far, even after a restart without a
   * quorum.
   */
  saveCommitIndex?(): Promise<void>;

  /** Grants a lease that expires, deleting its keys, ttlMs (1,000 or more) after its last renewal. */
  grantLease(ttlMs: number, options?: CallOptions): Promise<Lease>;
  /** Renews a lease. Rejects with LEASE_NOT_FOUND if it has expired or was revoked. */
  keepAlive(leaseId: string, options?: CallOptions): Promise<Lease>;
  /** Ends the lease and deletes its keys in one revision. */
  revokeLease(leaseId: string, options?: CallOptions): Promise<void>;

  /**
   * Streams changes in order, each revision once, across leader changes and reconnects. Without fromRevision it starts at some
   * point after iteration begins; to miss nothing, read first and watch from that read's revision plus one. Ends when the signal
   * aborts. Throws REVISION_COMPACTED if the start revision is gone, and COORDINATION_UNAVAILABLE when the coordinator is closed.
   */
  watch(range: KeyRange, options: { fromRevision?: number; signal: AbortSignal }): AsyncIterable<WatchBatch>;

  /**
   * Drops the history below the revision. Earlier reads and watches then reject with REVISION_COMPACTED, as does another
   * compaction at or below it. Rejects with REVISION_IN_FUTURE for a revision not yet reached.
   */
  compact(revision: number, options?: CallOptions): Promise<void>;
  /** Built-in Raft responds from its own state. A driver for an external engine rejects if that has no quorum. */
  status(options?: CallOptions): Promise<CoordinatorStatus>;
  close(): Promise<void>;
}
