import { crc32 } from 'node:zlib';
import { type Message, NO_LIMIT } from '../raft/index.ts';
import type { Replica } from './replica.ts';
import type { ReplicaStorage } from './replica-storage.ts';

/*
 * Storage that was replaced by an earlier copy is intact, but has forgotten votes and entries. Only a peer can prove that.
 */

/** A committed entry. A rolled-back voter reuses indexes and terms, hence the checksum; it is absent for a compacted entry. */
export interface CommitMark {
  index: number;
  checksum?: number | undefined;
}

/**
 * Whether a heartbeat proves that this member has lost entries. A leader never sends a commit index beyond what the receiver has
 * acknowledged, so the receiver's log must reach that index.
 */
export function provesRollback({ type, term, commit }: Message, replica: Replica): boolean {
  if (type !== 'MsgHeartbeat' || commit === 0 || term < replica.term) return false;
  return term > replica.term || commit > replica.storage.lastIndex();
}

export function commitMarkOf({ storage, status }: Replica): CommitMark {
  const index = Math.min(status.commit, storage.lastIndex());
  return { index, checksum: checksumAt(storage, index) };
}

/** Whether no entry can have been committed without this member, according to its whole log. */
export function isSoleVoter({ id, storage, status, membership }: Replica): boolean {
  const { voters, votersOutgoing } = membership.confState;
  if (voters.length !== 1 || voters[0] !== id || votersOutgoing.length > 0) return false;
  const [from, end] = [Math.max(status.applied + 1, storage.firstIndex()), storage.lastIndex() + 1];
  return from >= end || storage.entries(from, end, NO_LIMIT).every(({ type }) => type === 'EntryNormal');
}

export function lacksCommit({ storage }: Replica, { index, checksum }: CommitMark): boolean {
  if (index > storage.lastIndex()) return true;
  return checksum !== undefined && (checksumAt(storage, index) ?? checksum) !== checksum;
}

function checksumAt(storage: ReplicaStorage, index: number): number | undefined {
  const [entry] = index < storage.firstIndex() ? [] : storage.entries(index, index + 1, NO_LIMIT);
  return entry && crc32(entry.data, entry.term >>> 0);
}
