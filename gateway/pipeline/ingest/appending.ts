import type { AppendWaiter } from '../../../core/wal/index.ts';
import type { Readable } from '../buffer/index.ts';
import type { Turn } from './turn.ts';

/** What becomes of records on their way to the disk. */
export interface AppendEvents {
  appended: (appending: Appending, position: number) => void;
  refused: (appending: Appending, error: unknown) => void;
}

/** A record on its way to the disk. */
export class Appending implements AppendWaiter {
  readonly record: Readable;
  /** As it stands on the disk. */
  readonly bytes: number;
  /** When it came, if that was not now. */
  readonly keptMs: number | undefined;
  readonly turn: Turn;
  readonly #events: AppendEvents;

  constructor(record: Readable, bytes: number, keptMs: number | undefined, turn: Turn, events: AppendEvents) {
    this.record = record;
    this.bytes = bytes;
    this.keptMs = keptMs;
    this.turn = turn;
    this.#events = events;
  }

  durable(position: number): void {
    this.#events.appended(this, position);
  }

  refused(error: unknown): void {
    this.#events.refused(this, error);
  }
}
