import type { ProcessId } from '../types.ts';

/**
 * One fault, starting at atMs. Faults with forMs heal by themselves, so a schedule stays valid when any fault is removed or
 * shortened.
 */
export type Fault = {
  atMs: number;
} /** The process ends and is started again. With `powerCut` its machine goes down too, and loses what was not synced. */ & (
  | { kind: 'crash'; process: ProcessId; powerCut: boolean; forMs: number }
  | { kind: 'pause'; process: ProcessId; forMs: number }
  /** Drops the messages from `from` to `to`, but not those in the other direction. */
  | { kind: 'cut'; from: ProcessId; to: ProcessId; forMs: number }
  /** Separates `side` from all other processes. */
  | { kind: 'partition'; side: ProcessId[]; forMs: number }
  /** Holds all messages to and from the process, and delivers them at the end. */
  | { kind: 'clog'; process: ProcessId; forMs: number }
  /** `rate` is a fraction of all messages, 0 to 1. */
  | { kind: 'loss' | 'duplication' | 'reordering'; rate: number; forMs: number }
  /** `byMs` is the mean extra delay per message. */
  | { kind: 'slowNetwork'; byMs: number; forMs: number }
  | { kind: 'clockStep'; process: ProcessId; byMs: number }
  | { kind: 'clockDrift'; process: ProcessId; ppm: number; forMs: number }
  | { kind: 'slowDisk'; process: ProcessId; factor: number; forMs: number }
  | { kind: 'fullDisk' | 'diskErrors'; process: ProcessId; forMs: number }
  /** Corrupts synced data. The process notices at its next start. */
  | { kind: 'corruption'; process: ProcessId; what: 'record' | 'checkpoint' }
);

export type FaultKind = Fault['kind'];
