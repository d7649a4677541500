import type { KeyValue, Transaction, TransactionResult } from '../../../../core/protocol/kv-store.ts';
import { registerKey } from './keys.ts';
import { type Ballot, compareBallots, type Outcome, type Register, registerSchema } from './records.ts';
import { type Ask, foundAt, getOf, isAbsent } from './requests.ts';
import type { DecisionStep } from './two-phase-decision.ts';

/*
 * The commit decision as a single-decree Paxos register across the sites (Lamport 2001, "Paxos Made Simple"; Gray and Lamport
 * 2006, "Consensus on Transaction Commit"). It is final once a majority of acceptors has accepted it at one ballot, and no
 * particular site is needed to learn or complete it.
 *
 * An acceptor is a key in its site's KV store, updated by compare-and-set. The proposer computes the acceptor's next state from
 * the last one it saw; if that was stale, the response has the current one and it retries.
 *
 * Round 0 is reserved for the coordinator, which may therefore skip to phase 2. Other proposers start with phase 1 at a higher
 * round, and propose the value accepted at the highest ballot among their promises, or else abort.
 */

export interface PaxosState {
  kind: 'paxos';
  id: string;
  acceptors: string[];
  participants: string[];
  /** The proposer's id, unique to this proposal. It breaks ties between ballots of the same round. */
  proposer: string;
  round: number;
  phase: 'promise' | 'accept';
  /** The value to propose unless a promise reports an accepted one. */
  own: Outcome;
  /** The value proposed in phase 2. */
  value: Outcome;
  promises: ReadonlyMap<string, Register['accepted']>;
  accepted: ReadonlySet<string>;
}

export interface Proposal {
  id: string;
  acceptors: string[];
  participants: string[];
  proposer: string;
  outcome: Outcome;
}

/** Starts a Paxos proposal. `ownsRoundZero` skips phase 1; only the transaction's coordinator may set it, and only once. */
export function proposePaxos(proposal: Proposal, ownsRoundZero: boolean): DecisionStep<PaxosState> {
  const { outcome, ...rest } = proposal;
  return begin({
    ...rest,
    kind: 'paxos',
    round: ownsRoundZero ? 0 : 1,
    phase: ownsRoundZero ? 'accept' : 'promise',
    own: outcome,
    value: outcome,
    promises: new Map(),
    accepted: new Set(),
  });
}

export function stepPaxos(state: PaxosState, ask: Ask, result: TransactionResult): DecisionStep<PaxosState> {
  const { site } = ask;
  if (ask.purpose !== state.phase || ask.ballot?.round !== state.round) return { state, asks: [] };
  if (result.succeeded) {
    return state.phase === 'accept' ? accepted(state, site) : promised(state, site, acceptedIn(ask.transaction));
  }
  const ballot = ballotOf(state);
  const found = foundAt(result, 0);
  if (found === undefined) return { state, asks: [acceptorAsk(state, site, undefined)] };
  const register = readRegister(found);
  const order = compareBallots(register.promised, ballot);
  if (order > 0) return begin(overtaken(state, register.promised.round + 1));
  // The acceptor already has our ballot: an earlier copy of the request was applied but its response was lost, so count it.
  if (order === 0 && state.phase === 'promise') return promised(state, site, register.accepted);
  if (order === 0 && isAcceptedAt(register, ballot)) return accepted(state, site);
  return { state, asks: [acceptorAsk(state, site, found)] };
}

function promised(state: PaxosState, site: string, had: Register['accepted']): DecisionStep<PaxosState> {
  const next = { ...state, promises: new Map(state.promises).set(site, had) };
  if (!isMajority(next.promises.size, next)) return { state: next, asks: [] };
  let highest: Register['accepted'];
  for (const one of next.promises.values()) {
    if (one && (!highest || compareBallots(one.ballot, highest.ballot) > 0)) highest = one;
  }
  return begin({ ...next, phase: 'accept', value: highest?.outcome ?? state.own });
}

function accepted(state: PaxosState, site: string): DecisionStep<PaxosState> {
  const next = { ...state, accepted: new Set(state.accepted).add(site) };
  return isMajority(next.accepted.size, next)
    ? { state: next, asks: [], decided: next.value }
    : { state: next, asks: [] };
}

function begin(state: PaxosState): DecisionStep<PaxosState> {
  return { state, asks: state.acceptors.map((site) => acceptorAsk(state, site, undefined)) };
}

/** An acceptor has promised a higher ballot, so restart above it. */
function overtaken(state: PaxosState, round: number): PaxosState {
  return { ...state, round, phase: 'promise', promises: new Map(), accepted: new Set() };
}

/** Builds the compare-and-set that advances an acceptor from `found`, which is undefined if it has no state yet. */
function acceptorAsk(state: PaxosState, site: string, found: KeyValue | undefined): Ask {
  const key = registerKey(state.id);
  const ballot = ballotOf(state);
  const had = found && readRegister(found).accepted;
  const acceptedNext = state.phase === 'accept' ? { ballot, outcome: state.value } : had;
  const register: Register = {
    promised: ballot,
    ...(acceptedNext && { accepted: acceptedNext }),
    participants: state.participants,
  };
  return {
    site,
    purpose: state.phase,
    // Back off further for each round lost to a competing proposer.
    attempt: state.phase === 'promise' ? Math.max(0, state.round - 1) : 0,
    ballot,
    transaction: {
      compare: [found ? { key, target: 'modRevision', op: '=', value: found.modRevision } : isAbsent(key)],
      success: [{ op: 'put', key, value: JSON.stringify(register) }],
      failure: [getOf(key)],
    },
  };
}

/** Reads the acceptor's previously accepted value from our own successful promise request. */
function acceptedIn(transaction: Transaction): Register['accepted'] {
  const put = transaction.success[0];
  return put?.op === 'put' ? registerSchema.parse(JSON.parse(put.value)).accepted : undefined;
}

const readRegister = (found: KeyValue): Register => registerSchema.parse(JSON.parse(found.value));
const ballotOf = (state: PaxosState): Ballot => ({ round: state.round, proposer: state.proposer });
const isMajority = (count: number, state: PaxosState): boolean => count > state.acceptors.length / 2;
const isAcceptedAt = (register: Register, ballot: Ballot): boolean =>
  register.accepted !== undefined && compareBallots(register.accepted.ballot, ballot) === 0;
