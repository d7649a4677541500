import type { MemberState } from './claim.ts';
import type { Path, SwimMessage } from './messages.ts';

/** What happens to a member. Times are of its monotonic clock. */
export type SwimEvent =
  /** Who is agreed on, this gateway among them; nobody else is taken note of. */
  | { type: 'members'; names: readonly string[] }
  /** The path has proven who sent it. */
  | { type: 'message'; from: string; path: Path; message: SwimMessage }
  /** The port of a gateway that was connected refuses connections: its process has ended, or starts again just now. */
  | { type: 'refused'; name: string }
  /** This gateway is about to stop. */
  | { type: 'leave' }
  /** nextDueMs has come. */
  | { type: 'tick' };

export type SwimEffect =
  | { type: 'send'; to: string; path: Path; message: SwimMessage }
  | { type: 'changed'; change: StateChange }
  | { type: 'note'; note: SwimNote };

/** A member is held for something else from now on. */
export interface StateChange {
  name: string;
  from: MemberState;
  to: MemberState;
  incarnation: number;
  /** Who said so. */
  by: string;
}

/** What a person may want to know beside it. */
export type SwimNote =
  /** Others held this gateway for that; it has contradicted, by this incarnation. */
  | { kind: 'refuted'; state: MemberState; incarnation: number; by: string }
  /** This process did nothing for so long; what it would have concluded from that silence it does not. */
  | { kind: 'stoodStill'; forMs: number }
  /** A message of one that is not agreed on. */
  | { kind: 'fromNobody'; from: string };

/** Counted since the start. */
export interface SwimCounters {
  sent: number;
  probes: number;
  /** Answered by way of others, or over the connection alone. */
  probesIndirect: number;
  probesFailed: number;
  /** Raised here. */
  suspicions: number;
  /** Declared here, after a suspicion that nobody refuted. */
  deaths: number;
  /** Contradicted by this gateway, of itself. */
  refutations: number;
  stoodStill: number;
  /** Messages of those that are not agreed on. */
  fromNobody: number;
  /** What was said of those that are not agreed on. */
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
