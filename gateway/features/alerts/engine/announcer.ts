import type { NewEvent } from '../../notifications/index.ts';
import type { Parts } from './engine-inputs.ts';
import { INTERVAL_MS } from './loops.ts';

const QUEUE = { max: 1_000, perCommit: 50 };

/** Queues the events that no rule's state machine produces, until the KV store takes them. */
export class Announcer {
  discarded = 0;
  readonly #parts: Parts;
  readonly #queue: NewEvent[] = [];

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  get unsent(): number {
    return this.#queue.length;
  }

  add(event: NewEvent): void {
    if (this.#queue.length < QUEUE.max) this.#queue.push(event);
    else this.discarded++;
    this.#parts.loops.wake();
  }

  start(): void {
    const { loops, mirror, notifications } = this.#parts;
    const canCommit = (): boolean => this.unsent > 0 && mirror.revision > 0;
    loops.every(INTERVAL_MS.round, canCommit, async () => {
      const events = this.#queue.slice(0, QUEUE.perCommit);
      await notifications.notify(events);
      this.#queue.splice(0, events.length);
    });
  }
}
