import { RaftInvariantError } from './errors.ts';
import { newMessage, voteResponseType } from './message.ts';
import type { Raft } from './raft.ts';
import { becomeCandidate, becomePreCandidate } from './transitions.ts';
import { type Message, NONE } from './types.ts';

export type CampaignType = 'CampaignPreElection' | 'CampaignElection' | 'CampaignTransfer';

/** Context of a transfer's vote request. Voters accept it even while they still hear from the leader. */
const TRANSFER_CONTEXT = new TextEncoder().encode('CampaignTransfer' satisfies CampaignType);

/** Starts an election, unless this member is the leader, is not promotable, or has an unapplied membership change. */
export function hup(raft: Raft, type: CampaignType): void {
  if (raft.role === 'StateLeader') {
    raft.onLog?.('debug', `${raft.id} does not campaign: it is leader already`);
    return;
  }
  if (!raft.promotable) {
    raft.onLog?.('warn', `${raft.id} is unpromotable and cannot campaign`);
    return;
  }
  // Do not campaign yet, or votes would be counted against an outdated configuration.
  if (hasUnappliedConfChange(raft)) {
    raft.onLog?.('warn', `${raft.id} cannot campaign at term ${raft.term}: a membership change is yet to be applied`);
    return;
  }
  raft.onLog?.('info', `${raft.id} is starting a new election at term ${raft.term}`);
  campaign(raft, type);
}

export function campaign(raft: Raft, type: CampaignType): void {
  const isPre = type === 'CampaignPreElection';
  if (isPre) becomePreCandidate(raft);
  else becomeCandidate(raft);
  const requestType = isPre ? 'MsgPreVote' : 'MsgVote';
  // A pre-vote asks for the next term without raising our own.
  const term = isPre ? raft.term + 1 : raft.term;
  for (const id of raft.tracker.voterNodes()) {
    if (id === raft.id) {
      // Our own vote counts only once it is durable, so send it as a response to ourselves.
      const ownVote = newMessage(voteResponseType(requestType), id);
      ownVote.term = term;
      raft.send(ownVote);
      continue;
    }
    const request = newMessage(requestType, id);
    request.term = term;
    request.index = raft.log.lastIndex();
    request.logTerm = raft.log.lastTerm();
    if (type === 'CampaignTransfer') request.context = TRANSFER_CONTEXT;
    raft.onLog?.(
      'info',
      `${raft.id} [log ${request.logTerm}/${request.index}] sent ${requestType} to ${id} at term ${raft.term}`,
    );
    raft.send(request);
  }
}

export function isTransferVote(message: Message): boolean {
  const context = message.context;
  if (context?.length !== TRANSFER_CONTEXT.length) return false;
  return TRANSFER_CONTEXT.every((byte, at) => context[at] === byte);
}

/**
 * Handles a vote request for this term, or a pre-vote for a future one. Grants one vote per term, first come first served, and
 * only to a log at least as up to date as ours (Raft, 5.2 and 5.4.1). Learners vote too, since they may have been promoted
 * without knowing it.
 */
export function handleVoteRequest(raft: Raft, message: Message): void {
  const isPre = message.type === 'MsgPreVote';
  const canVote =
    raft.vote === message.from || (raft.vote === NONE && raft.lead === NONE) || (isPre && message.term > raft.term);
  const grants = canVote && raft.log.isUpToDate(message.index, message.logTerm);
  raft.onLog?.(
    'info',
    `${raft.id} [log ${raft.log.lastTerm()}/${raft.log.lastIndex()}, vote ${raft.vote}] ` +
      `${grants ? 'cast' : 'rejected'} ${message.type} for ${message.from} ` +
      `[log ${message.logTerm}/${message.index}] at term ${raft.term}`,
  );
  const response = newMessage(voteResponseType(message.type), message.from);
  response.reject = !grants;
  // A granted pre-vote carries the requested term; with our own term, the candidate would discard it as stale.
  response.term = grants ? message.term : raft.term;
  raft.send(response);
  if (grants && !isPre) {
    raft.electionElapsed = 0;
    raft.vote = message.from;
  }
}

function hasUnappliedConfChange(raft: Raft): boolean {
  const { log } = raft;
  for (let low = log.applied + 1; low <= log.committed;) {
    const page = log.slice(low, log.committed + 1, raft.config.maxCommittedSizePerReady);
    if (page === undefined || page.length === 0) {
      throw new RaftInvariantError(`entry ${low} was compacted before it was applied`);
    }
    if (page.some(({ type }) => type !== 'EntryNormal')) return true;
    low += page.length;
  }
  return false;
}
