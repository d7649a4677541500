import { type Delta, meetVectors, type State, sameVector, type VersionVector } from '../core/index.ts';
import type { Sending } from './messages.ts';

const NOTHING: VersionVector = new Map();

/** Tracks the durable version, the flush in progress, and the messages that wait for that flush. */
export class Journal {
  readonly #state: State;
  /**
   * The version that the on-disk log has reached. It is reset after an anti-entropy repair, whose deletions no delta can express,
   * so that the next flush rewrites the whole state.
   */
  #logged: VersionVector;
  #durable: VersionVector;
  #flushing: VersionVector | undefined;
  /** Whether an anti-entropy repair or a change of replica id has happened since the current flush began. */
  #isOvertaken = false;
  #outbox: Sending[] = [];

  constructor(state: State, durable: VersionVector) {
    this.#state = state;
    this.#logged = durable;
    this.#durable = durable;
  }

  get durable(): VersionVector {
    return this.#durable;
  }

  get isFlushing(): boolean {
    return this.#flushing !== undefined;
  }

  /** Starts a flush and returns the delta to write; undefined if there is none. */
  begin(): Delta | undefined {
    const delta = this.#state.since(this.#logged);
    this.#flushing = delta.to;
    this.#isOvertaken = false;
    return sameVector(this.#logged, delta.to) ? undefined : delta;
  }

  /** Queues messages until the current flush is durable. */
  send(sendings: readonly Sending[]): void {
    this.#outbox.push(...sendings);
  }

  /** Completes the flush and returns the messages to send. */
  end(): Sending[] {
    if (this.#flushing === undefined) return [];
    this.#logged = this.#isOvertaken ? NOTHING : this.#flushing;
    this.#durable = this.#flushing;
    this.#flushing = undefined;
    const sendings = this.#outbox;
    this.#outbox = [];
    return sendings;
  }

  fail(): void {
    this.#flushing = undefined;
    this.#outbox = [];
  }

  /** Makes the next flush write the whole state. */
  requireFullWrite(): void {
    this.#logged = NOTHING;
    this.#isOvertaken = true;
  }

  /** Call after the replica id has changed. Discards queued messages and makes the next flush write the whole state. */
  renamed(): void {
    this.requireFullWrite();
    const known = this.#state.vector();
    this.#durable = meetVectors([this.#durable, known]);
    if (this.#flushing !== undefined) this.#flushing = meetVectors([this.#flushing, known]);
    this.#outbox = [];
  }
}
