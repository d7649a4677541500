import { PPM, type TimeKind } from '../../../core/device/clock-sync/mesh-time/index.ts';
import type { ClockAverage } from '../../../core/protocol/status/clock-status.ts';
import type { RefusalReason } from './events.ts';
import type { MemberVerdict, MemberView, ProbePath } from './member-view.ts';

export interface ClockNodeStatus {
  kind: TimeKind;
  ms: number;
  uncertaintyMs: number;
  /** The master that this node follows; its own name on the master. */
  master: string | undefined;
  term: number;
  round: number;
  frequencyPpm: number;
  /** How far the clock lags the mesh time that it is slewing towards. */
  behindMs: number;
  correctionMs: number | undefined;
  steps: number;
  isSettled: boolean;
  isAlarmed: boolean;
  /** Whether an operator set the time. */
  isPinned: boolean;
  refused: Record<RefusalReason, number>;
  /** The status of each member's clock; empty unless this node is the master. */
  members: ClockMemberStatus[];
  lastAverage?: ClockAverage;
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

/** A member's status from the master's last measurement, however old. */
export function memberStatusOf(view: MemberView, nowMs: number): ClockMemberStatus {
  const estimate = view.estimate(nowMs, Number.POSITIVE_INFINITY);
  const { name, verdict, path, behindMs, impossible, contradictions } = view;
  return {
    name,
    verdict,
    path,
    behindMs,
    impossible,
    contradictions,
    uncertaintyMs: estimate?.uncertaintyMs,
    roundTripMsMin: estimate?.roundTripMsMin,
    ratePpm: estimate === undefined ? undefined : (estimate.line.rate - 1) / PPM,
    samples: estimate?.samples ?? 0,
  };
}
