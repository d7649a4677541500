import type { Random } from '../../../core/base/random/index.ts';
import type { Timer } from '../../../core/base/time/index.ts';

/*
 * A simulated program receives events and acts on a Machine. The production cores run behind adapters that turn their effects
 * into Machine calls.
 */

/** Processes are numbered 1, 2, … in the order in which they were added. */
export type ProcessId = number;

export type ProcessEvent<Message> =
  | { type: 'message'; from: ProcessId; message: Message }
  /** `timer` is the id passed to setTimer. */
  | { type: 'timer'; timer: number }
  /** All disk requests up to the request number `upTo` are durable, except those that failed. */
  | { type: 'diskDone'; upTo: number }
  /** All pending disk requests up to the number `upTo` failed. After EIO, the disk's contents after a crash are unknown. */
  | { type: 'diskFailed'; upTo: number; code: 'ENOSPC' | 'EIO' };

/** One run of a process, from start to crash. */
export interface Program<Message> {
  onEvent(event: ProcessEvent<Message>): void;
}

/** Starts a program from the disk's contents, which are empty at first. */
export type Boot<Message, Stored> = (machine: Machine<Message, Stored>, disk: DiskContents<Stored>) => Program<Message>;

export interface DiskContents<Stored> {
  checkpoint: Kept<Stored> | undefined;
  /** Number of the first record. Numbering starts at 0 and continues across restarts. */
  firstRecord: number;
  records: readonly Kept<Stored>[];
}

export interface Kept<Stored> {
  value: Stored;
  /** False for a torn or corrupted record, whose value must not be used. */
  isIntact: boolean;
}

export interface Machine<Message, Stored> {
  readonly id: ProcessId;
  readonly random: Random;
  /** Time since the process started, by this machine's clock. It keeps running during a pause. */
  monotonicMs(): number;
  /** Unix time by this machine's clock. */
  wallMs(): number;
  /** Schedules a timer event after delayMs on this machine's monotonic clock. */
  setTimer(delayMs: number, timer: number): Timer;
  send(to: ProcessId, message: Message): void;
  /** Appends a record and returns the disk request's number. Requests run in order, and waiting ones share one fsync. */
  append(record: Stored, bytes: number): number;
  /** Atomically replaces the checkpoint, then drops the records before `firstRecord`. Returns the disk request's number. */
  saveCheckpoint(value: Stored, bytes: number, firstRecord: number): number;
  /** Drops the records from `endRecord` on, such as a torn tail. Returns the disk request's number. */
  truncate(endRecord: number): number;
  /** Exits the process, as after a fatal error. The World restarts it later. */
  exit(reason: string): void;
  /** Adds two numbers to the trace hash, so that a replay must match in content as well as timing. */
  mark(first: number, second: number): void;
  /** Adds a trace line. `text` is called only when tracing is on. */
  trace(text: () => string): void;
}
