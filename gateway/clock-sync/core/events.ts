import type { Exchange } from '../../../core/clock-sync/mesh-time/index.ts';
import type { ClockStep } from '../../../core/time/index.ts';
import type { ProbePath } from './member-view.ts';
import type { ClockMessage } from './messages.ts';
import type { SavedClock } from './saved-clock.ts';

/** What happens to a node. Times are of its monotonic clock. */
export type ClockEvent =
  /** Who leads the site, as far as is known, and which gateways take part. */
  | { type: 'role'; term: number; isMaster: boolean; leader: string | undefined; members: readonly string[] }
  /** A probe came back. */
  | { type: 'exchange'; peer: string; boot: string; path: ProbePath; exchange: Exchange }
  /** Undefined: what came could not be read. */
  | { type: 'message'; from: string; message: ClockMessage | undefined }
  /** The reference outside: at atMs it was utcMs, give or take. */
  | { type: 'reference'; atMs: number; utcMs: number; uncertaintyMs: number }
  /** An operator sets mesh time, at the master. A relative time stays against the system clocks, unless it is taken from one. */
  | { type: 'set'; shownMs: number; uncertaintyMs: number; kind: 'relative' | 'absolute'; isSystemTime?: boolean }
  /** The system clock has jumped to wallMs. */
  | { type: 'system'; wallMs: number; isSuspend: boolean }
  /** The machine has slept for so long, and its monotonic clock stood still. */
  | { type: 'slept'; forMs: number }
  /** nextDueMs has come. */
  | { type: 'tick' };

export type ClockEffect =
  | { type: 'send'; to: string; message: ClockMessage }
  | { type: 'probe'; peer: string; count: number; spacingMs: number }
  | { type: 'save'; saved: SavedClock }
  | { type: 'step'; step: ClockStep }
  | { type: 'note'; note: ClockNote };

/** What a person may want to know. */
export type ClockNote =
  | { kind: 'synchronised'; master: string; steppedByMs: number }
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
