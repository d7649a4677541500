import { RaftInvariantError } from './errors.ts';
import { newMessage } from './message.ts';
import type { Raft } from './raft.ts';
import { payloadBytes } from './size.ts';
import type { Progress } from './tracker/index.ts';
import { type Entry, type NodeId, type Snapshot, StorageError } from './types.ts';

/*
 * The leader's side of log replication (Raft, section 5.3). Until it knows where a follower's log diverges, it probes with one
 * append at a time. Then it streams appends within the Inflights window. A follower that needs compacted entries gets a snapshot.
 */

/** Sends the entries that the member lacks, or an empty append with the commit index. Does nothing while its flow is paused. */
export function sendAppend(raft: Raft, to: NodeId): void {
  maybeSendAppend(raft, to, true);
}

/** Like sendAppend, but skips an empty append unless sendIfEmpty. Returns whether a message was sent. */
export function maybeSendAppend(raft: Raft, to: NodeId, sendIfEmpty: boolean): boolean {
  const progress = raft.tracker.progress.get(to)!;
  if (progress.isPaused) return false;

  const prevIndex = progress.next - 1;
  const prevTerm = raft.log.term(prevIndex);
  if (prevTerm === undefined) return maybeSendSnapshot(raft, to, progress);

  // With a full window, still send an empty append: if all in-flight messages were lost, its response frees the window.
  const isThrottled = progress.state === 'StateReplicate' && progress.inflights.isFull;
  const entries = isThrottled ? [] : raft.log.entries(progress.next, raft.config.maxSizePerMsg);
  if (entries === undefined) return maybeSendSnapshot(raft, to, progress);
  if (entries.length === 0 && !sendIfEmpty) return false;

  const message = newMessage('MsgApp', to);
  message.index = prevIndex;
  message.logTerm = prevTerm;
  message.entries = entries;
  message.commit = raft.log.committed;
  raft.send(message);
  progress.sentEntries(entries.length, payloadBytes(entries));
  progress.sentCommit(raft.log.committed);
  return true;
}

function maybeSendSnapshot(raft: Raft, to: NodeId, progress: Progress): boolean {
  // Snapshots are large, so do not send one to an inactive member.
  if (!progress.recentActive) return false;
  const snapshot = availableSnapshot(raft);
  if (snapshot === undefined) {
    raft.onLog?.('debug', `${raft.id} has no snapshot to send to ${to} at the moment`);
    return false;
  }
  const { index, term } = snapshot.metadata;
  if (index === 0) throw new RaftInvariantError(`${to} needs entries that were compacted, but there is no snapshot`);
  progress.becomeSnapshot(index);
  raft.onLog?.('debug', `${raft.id} sends snapshot ${term}/${index} to ${to} [${progress}]`);
  const message = newMessage('MsgSnap', to);
  message.snapshot = snapshot;
  raft.send(message);
  return true;
}

function availableSnapshot(raft: Raft): Snapshot | undefined {
  try {
    return raft.log.snapshot();
  } catch (error) {
    if (error instanceof StorageError && error.fault === 'snapshotTemporarilyUnavailable') return undefined;
    throw error;
  }
}

export function broadcastAppend(raft: Raft): void {
  for (const id of raft.tracker.progress.keys()) {
    if (id !== raft.id) sendAppend(raft, id);
  }
}

/** Sends a heartbeat to every other member. With a read's context, the responses confirm that read. */
export function broadcastHeartbeat(raft: Raft, context: Uint8Array | undefined): void {
  for (const [id, progress] of raft.tracker.progress) {
    if (id === raft.id) continue;
    const message = newMessage('MsgHeartbeat', id);
    // Do not commit beyond the match index, where the follower's entries may differ.
    message.commit = Math.min(progress.match, raft.log.committed);
    if (context !== undefined) message.context = context;
    raft.send(message);
    progress.sentCommit(message.commit);
  }
}

/**
 * Appends to the leader's log, assigning term and index. Returns false, changing nothing, if that would exceed
 * maxUncommittedEntriesSize.
 */
export function appendEntries(raft: Raft, proposed: readonly Entry[]): boolean {
  if (!increaseUncommittedBytes(raft, payloadBytes(proposed))) {
    raft.onLog?.('warn', `${raft.id} drops a proposal: too much is uncommitted`);
    return false;
  }
  const after = raft.log.lastIndex();
  // Copy the entries: a proposal that is delivered twice becomes two entries.
  const entries = proposed.map(({ type, data }, at) => ({ term: raft.term, index: after + 1 + at, type, data }));
  raft.log.append(entries);
  // The leader's own copy counts only once it is durable, so it acknowledges to itself like a follower.
  const ack = newMessage('MsgAppResp', raft.id);
  ack.index = after + entries.length;
  raft.send(ack);
  return true;
}

/** Advances the commit index to what a majority has. Returns true if it moved and should be broadcast. */
export function maybeCommit(raft: Raft): boolean {
  return raft.log.maybeCommit(raft.tracker.committed(), raft.term);
}

/**
 * Counts proposed bytes, or returns false if they exceed the limit on uncommitted data. One proposal may exceed it if nothing
 * else is uncommitted. Empty entries always pass, because a term's first entry and leaving a joint configuration must not be
 * rejected.
 */
function increaseUncommittedBytes(raft: Raft, bytes: number): boolean {
  const total = raft.uncommittedBytes + bytes;
  if (raft.uncommittedBytes > 0 && bytes > 0 && total > raft.config.maxUncommittedEntriesSize) return false;
  raft.uncommittedBytes = total;
  return true;
}

/** Subtracts applied entries from the uncommitted size. Clamps at 0, since some of them may never have been counted. */
export function reduceUncommittedBytes(raft: Raft, bytes: number): void {
  raft.uncommittedBytes = Math.max(0, raft.uncommittedBytes - bytes);
}
