import type { Compare, TransactionResult } from '../../../../core/protocol/kv-store.ts';
import { type PaxosState, proposePaxos, stepPaxos } from './paxos-decision.ts';
import type { DecisionPlace, Outcome, Prepared } from './records.ts';
import {
  type Ask,
  closeAsk,
  foundAt,
  outcomeIn,
  prepareAsk,
  preparedIn,
  readAsk,
  refusalOf,
  settleAsk,
} from './requests.ts';
import { type DecisionStep, proposeTwoPhase, stepTwoPhase, type TwoPhaseState } from './two-phase-decision.ts';

/*
 * The state machine of a cross-site transaction, run by its coordinator or by recovery, using two-phase commit (Gray 1978;
 * presumed abort after Mohan, Lindsay and Obermarck 1986):
 *
 *   preparing   Every site is asked to prepare. If all vote yes, commit is proposed. A no or a timeout aborts,
 *               which needs no record, since only the coordinator originates a commit.
 *   deciding    The register stores the first decision permanently. Recovery starts here, proposing abort.
 *   settling    Each site applies the decision and releases its locks.
 *
 * All durable state is in the sites' replicated logs, so a coordinator may crash after any step.
 */

export interface Plan {
  id: string;
  /** Each participant's operations on commit. The coordinator knows them; recovery reads them from the site. */
  parts: ReadonlyMap<string, Part | undefined>;
  decision: DecisionPlace;
  /** Id of this attempt as a Paxos proposer; unique to each run of the coordinator or of recovery. */
  proposer: string;
}

export interface Part {
  prepared: Prepared;
  compare: Compare[];
}

export interface Limits {
  /** Timeout for the sites' votes; a later vote counts as no. */
  prepareWithinMs: number;
  /** Timeout for this attempt at the transaction; after it, recovery completes the remaining steps. */
  finishWithinMs: number;
}

export type Effect =
  | { kind: 'transact'; request: number; ask: Ask }
  | { kind: 'timer'; timer: TimerName; delayMs: number }
  | { kind: 'finish'; result: Finished };

type TimerName = 'prepare' | 'finish';

export type Event =
  | { kind: 'reply'; request: number; result: TransactionResult }
  /** The request may or may not have taken effect. If `refused`, retrying will not help. */
  | { kind: 'failed'; request: number; reason: string; refused: boolean }
  | { kind: 'timer'; timer: TimerName };

export interface Finished {
  /** Undefined if the transaction is in doubt. */
  outcome?: Outcome;
  /** Why it was aborted: the site and its reason. */
  reason?: string;
  /** Sites that have not confirmed applying the decision. */
  pendingSites: string[];
  /** A site that recorded the opposite outcome, which is possible only if its records were tampered with. */
  contradictedBy?: string;
}

export interface TransactionState {
  plan: Plan;
  phase: 'preparing' | 'deciding' | 'settling' | 'finished';
  /** Requests in flight, by number. */
  pending: ReadonlyMap<number, Ask>;
  nextRequest: number;
  yes: ReadonlySet<string>;
  settled: ReadonlySet<string>;
  register?: TwoPhaseState | PaxosState;
  outcome?: Outcome;
  reason?: string;
  contradictedBy?: string;
}

export interface Step {
  state: TransactionState;
  effects: Effect[];
}

/** Starts a transaction as its coordinator. Every part of the plan must be defined. */
export function beginTransaction(plan: Plan, limits: Limits): Step {
  const asks = [...plan.parts].map(([site, part]) => prepareAsk(plan.id, site, part!.prepared, part!.compare));
  const { state, effects } = send(initial(plan, 'preparing'), asks);
  const voteTimer: Effect = { kind: 'timer', timer: 'prepare', delayMs: limits.prepareWithinMs };
  return { state, effects: [voteTimer, finishTimer(limits), ...effects] };
}

/** Completes an abandoned transaction: aborts it unless commit was already decided. */
export function beginRecovery(plan: Plan, limits: Pick<Limits, 'finishWithinMs'>): Step {
  const { state, effects } = propose(initial(plan, 'deciding'), 'abort');
  return { state, effects: [finishTimer(limits), ...effects] };
}

export function stepTransaction(state: TransactionState, event: Event): Step {
  if (state.phase === 'finished') return { state, effects: [] };
  if (event.kind === 'timer') {
    if (event.timer === 'finish') return finish(state);
    return state.phase === 'preparing' ? settle(state, 'abort', notPreparedInTime(state)) : { state, effects: [] };
  }
  const ask = state.pending.get(event.request);
  if (ask === undefined) return { state, effects: [] };
  const pending = new Map(state.pending);
  pending.delete(event.request);
  const rest = { ...state, pending };
  if (event.kind === 'reply') return onReply(rest, ask, event.result);
  if (ask.purpose === 'prepare' && event.refused) return settle(rest, 'abort', `${ask.site}: ${event.reason}`);
  return send(rest, [{ ...ask, attempt: ask.attempt + 1 }]);
}

function onReply(state: TransactionState, ask: Ask, result: TransactionResult): Step {
  const { plan } = state;
  switch (ask.purpose) {
    case 'prepare': {
      const refusal = refusalOf(plan.parts.get(ask.site)!.prepared, result);
      if (refusal !== undefined) return settle(state, 'abort', `${ask.site}: ${refusal}`);
      const next = { ...state, yes: new Set(state.yes).add(ask.site) };
      return next.yes.size === plan.parts.size ? propose(next, 'commit') : { state: next, effects: [] };
    }
    case 'decide':
    case 'promise':
    case 'accept':
      return follow(state, stepRegister(state.register!, ask, result));
    case 'read':
      return send(state, [settlementOf(state, ask.site, preparedIn(result))]);
    case 'settle':
      return settledAt(state, ask.site, result.succeeded ? undefined : outcomeIn(foundAt(result, 0)));
    case 'close':
      // A delayed prepare request has reached the site in the meantime, so the decision must be applied there after all.
      if (!result.succeeded) return send(state, [settlementOf(state, ask.site, preparedIn(result))]);
      return settledAt(state, ask.site, outcomeIn(foundAt(result, 0)));
  }
}

function propose(state: TransactionState, outcome: Outcome): Step {
  const { id, decision, proposer } = state.plan;
  const participants = [...state.plan.parts.keys()];
  const next: TransactionState = { ...state, phase: 'deciding' };
  if (decision.kind === 'two-phase') {
    return follow(next, proposeTwoPhase(id, decision.coordinator, participants, outcome));
  }
  const proposal = { id, acceptors: decision.acceptors, participants, proposer, outcome };
  return follow(next, proposePaxos(proposal, outcome === 'commit'));
}

function stepRegister(
  register: TwoPhaseState | PaxosState,
  ask: Ask,
  result: TransactionResult,
): DecisionStep<TwoPhaseState | PaxosState> {
  return register.kind === 'two-phase' ? stepTwoPhase(register, result) : stepPaxos(register, ask, result);
}

function follow(state: TransactionState, step: DecisionStep<TwoPhaseState | PaxosState>): Step {
  const next = { ...state, register: step.state };
  return step.decided === undefined ? send(next, step.asks) : settle(next, step.decided, state.reason);
}

/** Applies the final decision at every site. Responses to requests still in flight are ignored from now on. */
function settle(state: TransactionState, outcome: Outcome, reason: string | undefined): Step {
  const why = outcome === 'abort' ? (reason ?? 'the coordinator timed out') : undefined;
  const next: TransactionState = {
    ...state,
    phase: 'settling',
    pending: new Map(),
    outcome,
    ...(why !== undefined && { reason: why }),
  };
  const asks = [...next.plan.parts].map(([site, part]) =>
    part === undefined ? readAsk(next.plan.id, site) : settlementOf(next, site, part.prepared),
  );
  return send(next, asks);
}

function settlementOf(state: TransactionState, site: string, prepared: Prepared | undefined): Ask {
  const record = { outcome: state.outcome!, participants: [...state.plan.parts.keys()] };
  const { id } = state.plan;
  return prepared === undefined ? closeAsk(id, site, record) : settleAsk(id, site, prepared, record);
}

function settledAt(state: TransactionState, site: string, endedBefore: Outcome | undefined): Step {
  const settled = new Set(state.settled).add(site);
  const contradicted = endedBefore !== undefined && endedBefore !== state.outcome;
  const next = { ...state, settled, ...(contradicted && { contradictedBy: site }) };
  return settled.size === state.plan.parts.size ? finish(next) : { state: next, effects: [] };
}

function finish(state: TransactionState): Step {
  const { outcome, reason, contradictedBy } = state;
  const result: Finished = {
    pendingSites: [...state.plan.parts.keys()].filter((site) => !state.settled.has(site)),
    ...(outcome !== undefined && { outcome }),
    ...(reason !== undefined && { reason }),
    ...(contradictedBy !== undefined && { contradictedBy }),
  };
  return { state: { ...state, phase: 'finished', pending: new Map() }, effects: [{ kind: 'finish', result }] };
}

function send(state: TransactionState, asks: Ask[]): Step {
  const pending = new Map(state.pending);
  let { nextRequest } = state;
  const effects: Effect[] = [];
  for (const ask of asks) {
    pending.set(nextRequest, ask);
    effects.push({ kind: 'transact', request: nextRequest++, ask });
  }
  return { state: { ...state, pending, nextRequest }, effects };
}

function finishTimer(limits: Pick<Limits, 'finishWithinMs'>): Effect {
  return { kind: 'timer', timer: 'finish', delayMs: limits.finishWithinMs };
}

function initial(plan: Plan, phase: 'preparing' | 'deciding'): TransactionState {
  return { plan, phase, pending: new Map(), nextRequest: 1, yes: new Set(), settled: new Set() };
}

function notPreparedInTime(state: TransactionState): string {
  const missing = [...state.plan.parts.keys()].filter((site) => !state.yes.has(site));
  return `${missing.join(', ')}: no vote in time`;
}
