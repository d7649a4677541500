import type { ClockStep } from '../../../core/base/time/index.ts';
import type { Exchange } from '../../../core/device/clock-sync/mesh-time/index.ts';
import type { ClockAverage } from '../../../core/protocol/status/clock-status.ts';
import type { ProbePath } from './member-view.ts';
import type { ClockMessage } from './messages.ts';
import type { SavedClock } from './saved-clock.ts';

/** Input to a ClockNode. Times are on the node's monotonic clock. */
export type ClockEvent =
  /** The site's current leader and member gateways. */
  | { type: 'role'; term: number; isMaster: boolean; leader: string | undefined; members: readonly string[] }
  /** A probe reply arrived. */
  | { type: 'exchange'; peer: string; boot: string; path: ProbePath; exchange: Exchange }
  /** `message` is undefined if it could not be decoded. */
  | { type: 'message'; from: string; message: ClockMessage | undefined }
  /** A sample from the external reference: UTC was utcMs at monotonic time atMs. */
  | { type: 'reference'; atMs: number; utcMs: number; uncertaintyMs: number }
  /**
   * An operator sets mesh time on the master. A `relative` (not UTC-referenced) time overrides the system clocks, unless it was
   * taken from the master's own system clock (`isSystemTime`).
   */
  | { type: 'set'; shownMs: number; uncertaintyMs: number; kind: 'relative' | 'absolute'; isSystemTime?: boolean }
  /** The system clock has jumped to wallMs. */
  | { type: 'system'; wallMs: number; isSuspend: boolean }
  /** The machine was suspended for forMs, during which its monotonic clock did not advance. */
  | { type: 'slept'; forMs: number }
  /** The timer for the node's `nextDueMs` has fired. */
  | { type: 'tick' };

export type ClockEffect =
  | { type: 'send'; to: string; message: ClockMessage }
  | { type: 'probe'; peer: string; count: number; spacingMs: number }
  | { type: 'save'; saved: SavedClock }
  | { type: 'step'; step: ClockStep }
  | { type: 'note'; note: ClockNote };

/** Events to log for the operator. */
export type ClockNote =
  | { kind: 'synchronised'; master: string; steppedByMs: number }
  | { kind: 'averaged'; average: ClockAverage }
  | { kind: 'set'; byMs: number; master: string; cause: ClockStep['cause'] }
  | { kind: 'refused'; from: string; reason: RefusalReason }
  | { kind: 'disagreement'; clocks: string[] }
  | { kind: 'uncertain'; uncertaintyMs: number }
  | { kind: 'certain'; uncertaintyMs: number };

export const REFUSAL_REASONS = [
  'malformed',
  'unknownSender',
  'staleTerm',
  'staleRound',
  'otherLife',
  'notLeader',
] as const;
export type RefusalReason = (typeof REFUSAL_REASONS)[number];
