import { PPM, type TimeKind } from '../../../core/clock-sync/mesh-time/index.ts';
import type { RefusalReason } from './events.ts';
import type { MemberVerdict, MemberView, ProbePath } from './member-view.ts';

export interface ClockNodeStatus {
  kind: TimeKind;
  ms: number;
  uncertaintyMs: number;
  /** Followed by this node: itself when it is the master. */
  master: string | undefined;
  term: number;
  round: number;
  frequencyPpm: number;
  /** What it is behind the line that it follows. */
  behindMs: number;
  /** What the last correction was, in ms. */
  correctionMs: number | undefined;
  steps: number;
  isSettled: boolean;
  isAlarmed: boolean;
  /** Whether an operator set the time. */
  isPinned: boolean;
  refused: Record<RefusalReason, number>;
  /** Of the master alone. */
  members: ClockMemberStatus[];
  disagreements: number;
}

export interface ClockMemberStatus {
  name: string;
  verdict: MemberVerdict;
  path: ProbePath | undefined;
  behindMs: number | undefined;
  uncertaintyMs: number | undefined;
  roundTripMsMin: number | undefined;
  ratePpm: number | undefined;
  samples: number;
  impossible: number;
  contradictions: number;
}

/** What the master can tell of one member, however long ago it was measured. */
export function memberStatusOf(view: MemberView, nowMs: number): ClockMemberStatus {
  const estimate = view.estimate(nowMs, Number.POSITIVE_INFINITY);
  const { name, verdict, path, behindMs, impossible, contradictions } = view;
  return {
    ...{ name, verdict, path, behindMs, impossible, contradictions },
    uncertaintyMs: estimate?.uncertaintyMs,
    roundTripMsMin: estimate?.roundTripMsMin,
    ratePpm: estimate === undefined ? undefined : (estimate.line.rate - 1) / PPM,
    samples: estimate?.samples ?? 0,
  };
}
