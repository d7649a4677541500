import type { TransactionResult } from '../../../../core/protocol/kv-store.ts';
import type { Outcome } from './records.ts';
import { type Ask, decideAsk, decidedBy } from './requests.ts';

/** A step of the decision protocol: the next requests, and the decision once it is final. */
export interface DecisionStep<S> {
  state: S;
  asks: Ask[];
  decided?: Outcome;
}

export interface TwoPhaseState {
  kind: 'two-phase';
  proposed: Outcome;
}

/** Proposes a two-phase commit decision. The first write of the key wins. */
export function proposeTwoPhase(
  id: string,
  coordinator: string,
  participants: string[],
  outcome: Outcome,
): DecisionStep<TwoPhaseState> {
  const ask = decideAsk(id, coordinator, { outcome, participants });
  return { state: { kind: 'two-phase', proposed: outcome }, asks: [ask] };
}

export function stepTwoPhase(state: TwoPhaseState, result: TransactionResult): DecisionStep<TwoPhaseState> {
  return { state, asks: [], decided: decidedBy(result, state.proposed) };
}
