import { newMessage } from './message.ts';
import type { Raft } from './raft.ts';
import type { Ready } from './ready.ts';
import { type Entry, LOCAL_APPEND_THREAD, LOCAL_APPLY_THREAD, type Message } from './types.ts';

/*
 * Messages between a member and its local storage threads. Without asyncStorageWrites they are not sent, but advance() still
 * steps the responses, so that the core learns about storage in only one way.
 */

/** Builds the write request for the append thread, which delivers its responses once the write is durable. */
export function storageAppend(raft: Raft, ready: Ready): Message {
  const message = newMessage('MsgStorageAppend', LOCAL_APPEND_THREAD);
  message.from = raft.id;
  message.entries = ready.entries;
  if (ready.hardState !== undefined) {
    message.term = ready.hardState.term;
    message.vote = ready.hardState.vote;
    message.commit = ready.hardState.commit;
  }
  if (ready.snapshot !== undefined) message.snapshot = ready.snapshot;
  // Put the response that trims the unpersisted log tail last, so that earlier responses can still read its entries from memory.
  message.responses = raft.messagesAfterAppend;
  if (needsStorageAppendResponse(raft, ready)) message.responses.push(storageAppendResponse(raft, ready));
  return message;
}

export function needsStorageAppend(raft: Raft, ready: Ready): boolean {
  return (
    ready.entries.length > 0 ||
    ready.hardState !== undefined ||
    ready.snapshot !== undefined ||
    raft.messagesAfterAppend.length > 0
  );
}

export function needsStorageAppendResponse(raft: Raft, ready: Ready): boolean {
  return raft.log.unstable.length > 0 || ready.snapshot !== undefined;
}

/**
 * Confirms that the log is durable up to its current end. If entries being written are overwritten and then restored, an old
 * response would look current while the intermediate write is still pending (the ABA problem). So the response carries the term
 * and is ignored once the term changes. To guarantee progress, every response confirms the unstable log while there is one, even
 * if its write had no entries; a new term always writes its hard state.
 */
export function storageAppendResponse(raft: Raft, ready: Ready): Message {
  const message = newMessage('MsgStorageAppendResp', raft.id);
  message.from = LOCAL_APPEND_THREAD;
  message.term = raft.term;
  if (raft.log.unstable.length > 0) {
    message.index = raft.log.lastIndex();
    message.logTerm = raft.log.lastTerm();
  }
  if (ready.snapshot !== undefined) message.snapshot = ready.snapshot;
  return message;
}

/** Builds the request for the apply thread. It has no term, because committed entries stay committed. */
export function storageApply(raft: Raft, committedEntries: Entry[]): Message {
  const message = newMessage('MsgStorageApply', LOCAL_APPLY_THREAD);
  message.from = raft.id;
  message.entries = committedEntries;
  message.responses = [storageApplyResponse(raft, committedEntries)];
  return message;
}

export function storageApplyResponse(raft: Raft, committedEntries: Entry[]): Message {
  const message = newMessage('MsgStorageApplyResp', raft.id);
  message.from = LOCAL_APPLY_THREAD;
  message.entries = committedEntries;
  return message;
}
