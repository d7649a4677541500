import { RaftInvariantError } from './errors.ts';
import { restoreMembers } from './membership.ts';
import { newMessage } from './message.ts';
import type { Raft } from './raft.ts';
import type { Message, Snapshot } from './types.ts';

/* The follower's side of log replication. */

export function handleAppend(raft: Raft, message: Message): void {
  const { log } = raft;
  const response = newMessage('MsgAppResp', message.from);
  if (message.index < log.committed) {
    // A stale message. Committed entries always match the leader's, so it can continue from our commit index.
    response.index = log.committed;
    raft.send(response);
    return;
  }
  const lastNew = log.maybeAppend(message.index, message.logTerm, message.entries, message.commit);
  if (lastNew !== undefined) {
    response.index = lastNew;
    raft.send(response);
    return;
  }
  raft.onLog?.(
    'debug',
    `${raft.id} rejected MsgApp after ${message.logTerm}/${message.index} from ${message.from}: ` +
      `it has term ${log.term(message.index) ?? 'none'} there`,
  );
  // Hint where the logs may diverge, so that the leader need not probe index by index. No entry of ours with a term above the
  // message's logTerm can match. See handleAppendRejected for the leader's side.
  const hint = log.findConflictByTerm(Math.min(message.index, log.lastIndex()), message.logTerm);
  response.index = message.index;
  response.reject = true;
  response.rejectHint = hint.index;
  response.logTerm = hint.term;
  raft.send(response);
}

export function handleHeartbeat(raft: Raft, message: Message): void {
  raft.log.commitTo(message.commit);
  const response = newMessage('MsgHeartbeatResp', message.from);
  if (message.context !== undefined) response.context = message.context;
  raft.send(response);
}

export function handleSnapshot(raft: Raft, message: Message): void {
  const { snapshot, from } = message;
  const isRestored = snapshot !== undefined && restoreSnapshot(raft, snapshot);
  raft.onLog?.(
    'info',
    `${raft.id} ${isRestored ? 'restored' : 'ignored'} snapshot ${snapshot?.metadata.index} of ${from}`,
  );
  const response = newMessage('MsgAppResp', from);
  response.index = isRestored ? raft.log.lastIndex() : raft.log.committed;
  raft.send(response);
}

/** Resets the log and members from a snapshot. Returns false if the snapshot is redundant or not acceptable. */
function restoreSnapshot(raft: Raft, snapshot: Snapshot): boolean {
  const { index, term, confState } = snapshot.metadata;
  if (index <= raft.log.committed) return false;
  if (raft.role !== 'StateFollower') throw new RaftInvariantError(`a snapshot came to ${raft.id} in ${raft.role}`);
  // Reject a snapshot that omits this member, since other code assumes it is listed. votersOutgoing covers learnersNext too.
  const isMember = [confState.voters, confState.learners, confState.votersOutgoing].some((ids) =>
    ids.includes(raft.id),
  );
  if (!isMember) {
    raft.onLog?.('warn', `${raft.id} is not in the members of the snapshot ${term}/${index}`);
    return false;
  }
  if (raft.log.matchTerm(index, term)) {
    // We already have these entries, so keep them and only advance the commit index.
    raft.log.commitTo(index);
    return false;
  }
  raft.log.restore(snapshot);
  restoreMembers(raft, confState);
  return true;
}
