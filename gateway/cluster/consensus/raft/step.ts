import { stepCandidate } from './candidate.ts';
import { handleVoteRequest, hup, isTransferVote } from './election.ts';
import type { RaftFault } from './errors.ts';
import { stepFollower } from './follower.ts';
import { stepLeader } from './leader.ts';
import { localMessage, newMessage } from './message.ts';
import type { Raft } from './raft.ts';
import { reduceUncommittedBytes } from './replication.ts';
import { entriesBytes, payloadBytes } from './size.ts';
import { becomeFollower } from './transitions.ts';
import { type Entry, type Message, NONE, type Snapshot } from './types.ts';

export function step(raft: Raft, message: Message): RaftFault | undefined {
  // Term 0 marks a local or forwarded message.
  if (message.term > raft.term) {
    if (!meetHigherTerm(raft, message)) return undefined;
  } else if (message.term !== 0 && message.term < raft.term) {
    meetLowerTerm(raft, message);
    return undefined;
  }
  switch (message.type) {
    case 'MsgHup':
      hup(raft, raft.config.preVote ? 'CampaignPreElection' : 'CampaignElection');
      return undefined;
    case 'MsgVote':
    case 'MsgPreVote':
      handleVoteRequest(raft, message);
      return undefined;
    case 'MsgStorageAppendResp':
      if (message.index !== 0) raft.log.unstable.stableTo(message.index, message.logTerm);
      if (message.snapshot !== undefined) snapshotApplied(raft, message.snapshot);
      return undefined;
    case 'MsgStorageApplyResp':
      if (message.entries.length > 0) entriesApplied(raft, message.entries);
      return undefined;
    default:
      return stepRole(raft, message);
  }
}

function stepRole(raft: Raft, message: Message): RaftFault | undefined {
  switch (raft.role) {
    case 'StateFollower':
      return stepFollower(raft, message);
    case 'StatePreCandidate':
    case 'StateCandidate':
      return stepCandidate(raft, message);
    case 'StateLeader':
      return stepLeader(raft, message);
  }
}

/** Moves to the message's term (Raft, section 5.1), unless that would disrupt a live leader. Returns false if the message is ignored. */
function meetHigherTerm(raft: Raft, message: Message): boolean {
  const { type, term, from } = message;
  if ((type === 'MsgVote' || type === 'MsgPreVote') && isInLease(raft) && !isTransferVote(message)) {
    raft.onLog?.('info', `${raft.id} ignored ${type} of ${from} at term ${term}: it hears of leader ${raft.lead}`);
    return false;
  }
  // A pre-vote request or a granted response carries a future term, which we must not adopt.
  if (type === 'MsgPreVote' || (type === 'MsgPreVoteResp' && !message.reject)) return true;
  raft.onLog?.('info', `${raft.id} at term ${raft.term} received ${type} of higher term ${term} from ${from}`);
  const isLeaders = type === 'MsgApp' || type === 'MsgHeartbeat' || type === 'MsgSnap';
  becomeFollower(raft, term, isLeaders ? from : NONE);
  return true;
}

/** Whether the leader was heard within the minimum election timeout (Raft thesis, section 4.2.3). */
function isInLease(raft: Raft): boolean {
  return raft.config.checkQuorum && raft.lead !== NONE && raft.electionElapsed < raft.config.electionTick;
}

/** Messages from an earlier term are ignored, but some senders must learn that they are behind. */
function meetLowerTerm(raft: Raft, message: Message): void {
  const { type, term, from } = message;
  if ((raft.config.checkQuorum || raft.config.preVote) && (type === 'MsgHeartbeat' || type === 'MsgApp')) {
    // Respond, so that the stale leader steps down. Our term is ahead after an election that we could not win, and with
    // checkQuorum or preVote our vote requests are ignored, so we would otherwise stay shut out.
    raft.send(newMessage('MsgAppResp', from));
  } else if (type === 'MsgPreVote') {
    // Reject explicitly, or a group could deadlock when the member with the higher term has the shorter log, e.g. after enabling
    // pre-vote.
    const response = newMessage('MsgPreVoteResp', from);
    response.term = raft.term;
    response.reject = true;
    raft.send(response);
  } else if (type === 'MsgStorageAppendResp' && message.snapshot !== undefined) {
    // Accept only the snapshot, which is committed in any term. The entries may have been overwritten (see storage-messages.ts).
    snapshotApplied(raft, message.snapshot);
  } else {
    raft.onLog?.('info', `${raft.id} at term ${raft.term} ignored ${type} of lower term ${term} from ${from}`);
  }
}

/**
 * Advances the logical clock, which drives elections and heartbeats. `electionTicks` is the tick's weight towards the
 * election timeout. It lets a leader lengthen that timeout without slowing its heartbeats.
 */
export function tick(raft: Raft, electionTicks = 1): void {
  raft.electionElapsed += electionTicks;
  if (raft.role === 'StateLeader') tickLeader(raft);
  else if (raft.promotable && raft.electionElapsed >= raft.randomizedElectionTimeout) {
    raft.electionElapsed = 0;
    step(raft, localMessage('MsgHup', raft.id));
  }
}

function tickLeader(raft: Raft): void {
  raft.heartbeatElapsed++;
  if (raft.electionElapsed >= raft.config.electionTick) {
    raft.electionElapsed = 0;
    if (raft.config.checkQuorum) step(raft, localMessage('MsgCheckQuorum', raft.id));
    // A transfer that took a whole election timeout has failed; accept proposals again.
    raft.leadTransferee = NONE;
    leaveJointIfDue(raft);
  }
  if (raft.role === 'StateLeader' && raft.heartbeatElapsed >= raft.config.heartbeatTick) {
    raft.heartbeatElapsed = 0;
    step(raft, localMessage('MsgBeat', raft.id));
  }
}

function snapshotApplied(raft: Raft, { metadata }: Snapshot): void {
  raft.log.unstable.stableSnapshotTo(metadata.index);
  appliedTo(raft, metadata.index, 0);
}

function entriesApplied(raft: Raft, entries: readonly Entry[]): void {
  appliedTo(raft, entries[entries.length - 1]!.index, entriesBytes(entries));
  reduceUncommittedBytes(raft, payloadBytes(entries));
}

function appliedTo(raft: Raft, index: number, bytes: number): void {
  const applied = Math.max(index, raft.log.applied);
  raft.log.appliedTo(applied, bytes);
  leaveJointIfDue(raft);
}

function leaveJointIfDue(raft: Raft): void {
  if (!raft.tracker.config.autoLeave || raft.log.applied < raft.pendingConfIndex || raft.role !== 'StateLeader') return;
  // The joint configuration is applied, so propose leaving it. During a leadership transfer the proposal is dropped; the next
  // leader repeats it, or this one if the transfer fails.
  const leave = localMessage('MsgProp', raft.id);
  leave.entries = [{ term: 0, index: 0, type: 'EntryConfChangeV2', data: new Uint8Array(0) }];
  if (step(raft, leave) === undefined) raft.onLog?.('info', `${raft.id} leaves the joint configuration`);
}
