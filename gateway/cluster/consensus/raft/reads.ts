import { newMessage } from './message.ts';
import type { Raft } from './raft.ts';
import { broadcastHeartbeat } from './replication.ts';
import { type Message, NONE } from './types.ts';

/*
 * Linearizable reads without a log entry (Raft thesis, section 6.4): the leader records its commit index and confirms that it
 * still leads. Any member that has applied that index can then serve the read.
 */

export function handleReadIndex(raft: Raft, request: Message): void {
  if (raft.readOnly.size + raft.earlyReads.length >= raft.config.maxPendingReads) {
    raft.readsDropped++;
    raft.onLog?.('warn', `${raft.id} drops a read: ${raft.config.maxPendingReads} are waiting`);
  } else if (raft.committedInCurrentTerm) {
    confirmRead(raft, request);
  } else {
    // Even a sole voter must wait: the commit index is not fsynced, so after a restart it may lag acknowledged writes.
    raft.earlyReads.push(request);
  }
}

/** Starts the reads that were waiting for the term's first commit. */
export function releaseEarlyReads(raft: Raft): void {
  if (raft.earlyReads.length === 0 || !raft.committedInCurrentTerm) return;
  const released = raft.earlyReads;
  raft.earlyReads = [];
  for (const request of released) confirmRead(raft, request);
}

function confirmRead(raft: Raft, request: Message): void {
  if (raft.tracker.isSingleton || raft.config.readOnlyOption === 'ReadOnlyLeaseBased') {
    answerRead(raft, request, raft.log.committed);
    return;
  }
  raft.readOnly.add(request, raft.log.committed);
  raft.readOnly.receiveAck(raft.id, request.context);
  broadcastHeartbeat(raft, request.context);
}

/** Handles the response to a heartbeat that carried a read context. */
export function acknowledgeRead(raft: Raft, response: Message): void {
  if (raft.config.readOnlyOption !== 'ReadOnlySafe' || !response.context?.length) return;
  const acks = raft.readOnly.receiveAck(response.from, response.context);
  if (acks === undefined || raft.tracker.config.voters.voteResult(acks) !== 'VoteWon') return;
  for (const { request, index } of raft.readOnly.advance(response.context)) answerRead(raft, request, index);
}

/** Responds with a ReadState to a local request, and with a message to a forwarded one. */
function answerRead(raft: Raft, request: Message, index: number): void {
  const requestContext = request.context ?? new Uint8Array(0);
  if (request.from === NONE || request.from === raft.id) {
    raft.readStates.push({ index, requestContext });
    return;
  }
  const response = newMessage('MsgReadIndexResp', request.from);
  response.index = index;
  response.context = requestContext;
  raft.send(response);
}
