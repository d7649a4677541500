import { type Delta, meetVectors, type State, sameVector, type VersionVector } from '../core/index.ts';
import type { Sending } from './outgoing.ts';

const NOTHING: VersionVector = new Map();

/** What of the state is on the disk, what is on its way there, and what is sent once that has arrived. */
export class Journal {
  readonly #state: State;
  /** What the log holds; nothing after a repair, since what that took away is in no delta: then all that stands is written anew. */
  #logged: VersionVector;
  #durable: VersionVector;
  #flushing: VersionVector | undefined;
  /** Since the flush under way was begun, a repair has changed what it writes. */
  #isOvertaken = false;
  #outbox: Sending[] = [];

  constructor(state: State, durable: VersionVector) {
    this.#state = state;
    this.#logged = durable;
    this.#durable = durable;
  }

  /** What is known here and on the disk. */
  get durable(): VersionVector {
    return this.#durable;
  }

  get isFlushing(): boolean {
    return this.#flushing !== undefined;
  }

  /** Takes out what is not on the disk yet; undefined when all is. */
  begin(): Delta | undefined {
    const delta = this.#state.since(this.#logged);
    this.#flushing = delta.to;
    this.#isOvertaken = false;
    return sameVector(this.#logged, delta.to) ? undefined : delta;
  }

  /** To be sent once the flush under way is on the disk. */
  send(sendings: readonly Sending[]): void {
    this.#outbox.push(...sendings);
  }

  /** The flush is on the disk. Returns what may be sent. */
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

  /** What stands is written anew with the next flush, whole. */
  beginAnew(): void {
    this.#logged = NOTHING;
    this.#isOvertaken = true;
  }

  /** The replica has another name: nothing of what was on its way to the disk or to others counts in the old one. */
  renamed(): void {
    this.beginAnew();
    const known = this.#state.vector();
    this.#durable = meetVectors([this.#durable, known]);
    if (this.#flushing !== undefined) this.#flushing = meetVectors([this.#flushing, known]);
    this.#outbox = [];
  }
}
