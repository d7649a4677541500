import type { MemberState } from './claim.ts';
import type { Path, SwimMessage } from './messages.ts';

/** Input to the SWIM state machine. Times are on the local monotonic clock. */
export type SwimEvent =
  /** The cluster members, including this gateway. All other names are ignored. */
  | { type: 'members'; names: readonly string[] }
  /** `from` is already authenticated. */
  | { type: 'message'; from: string; path: Path; message: SwimMessage }
  /** A previously connected gateway refuses connections: its process has exited or is restarting. */
  | { type: 'refused'; name: string }
  /** This gateway is about to stop. */
  | { type: 'leave' }
  /** The timer for `nextDueMs` has fired. */
  | { type: 'tick' };

export type SwimEffect =
  | { type: 'send'; to: string; path: Path; message: SwimMessage }
  | { type: 'changed'; change: StateChange }
  | { type: 'note'; note: SwimNote };

export interface StateChange {
  name: string;
  from: MemberState;
  to: MemberState;
  incarnation: number;
  /** The member that first reported the new state. */
  by: string;
}

/** Events to log for the operator. */
export type SwimNote =
  /** Another member reported this gateway as `state`, and it refuted that by raising its incarnation number to `incarnation`. */
  | { kind: 'refuted'; state: MemberState; incarnation: number; by: string }
  /** This process stalled for forMs, so peers that were silent during that time are not suspected. */
  | { kind: 'stoodStill'; forMs: number }
  | { kind: 'fromNobody'; from: string };

/** SWIM totals since startup. */
export interface SwimCounters {
  sent: number;
  probes: number;
  /** Probes answered only through other members or over TCP. */
  probesIndirect: number;
  probesFailed: number;
  /** Suspicions raised by this gateway. */
  suspicions: number;
  /** Members that this gateway declared dead after an unrefuted suspicion. */
  deaths: number;
  /** Reports that this gateway was suspect, dead or had left, which it refuted. */
  refutations: number;
  stoodStill: number;
  fromNobody: number;
  /** Gossip updates that were ignored because they named a non-member. */
  ofNobody: number;
  relaysRefused: number;
}

export function noSwimCounters(): SwimCounters {
  return {
    sent: 0,
    probes: 0,
    probesIndirect: 0,
    probesFailed: 0,
    suspicions: 0,
    deaths: 0,
    refutations: 0,
    stoodStill: 0,
    fromNobody: 0,
    ofNobody: 0,
    relaysRefused: 0,
  };
}
