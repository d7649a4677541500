import type { Clock, Timer } from '../../../core/base/time/index.ts';

/** The send window: 192 KiB, well below a broker's 1 MiB link queue. */
const IN_FLIGHT_MAX = 4;
/** A part counts as lost when one sent this many transmissions later is acknowledged. */
const OVERTAKEN_MAX = 3;
const TIMEOUT_MS_FIRST = 4_000;
const TIMEOUT_MS_MIN = 1_000;
const TIMEOUT_MS_MAX = 30_000;
/** Aborts after this long without progress. */
const GIVE_UP_MS = 120_000;

export interface TransferOptions {
  clock: Clock;
  parts: number;
  send: (part: number) => void;
  /** Called on completion or abort, but not after stop(). */
  onEnd: (isThere: boolean) => void;
}

interface Sent {
  /** Transmission sequence number. */
  nth: number;
  atMs: number;
  isAgain: boolean;
  /** Parts acknowledged when this one was first sent. */
  arrivedBefore: number;
}

/**
 * Sends a multi-part message with a sliding window and fast retransmit. The retransmission timeout is twice the last round trip
 * of a part that was sent once (Karn, Partridge 1987), and doubles on each expiry.
 */
export class Transfer {
  readonly #options: TransferOptions;
  /** Ordered by last transmission. */
  readonly #inFlight = new Map<number, Sent>();
  #next = 0;
  #arrived = 0;
  #arrivedMs: number;
  #sendings = 0;
  #timeoutMs = TIMEOUT_MS_FIRST;
  #timer: Timer | undefined;

  constructor(options: TransferOptions) {
    this.#options = options;
    this.#arrivedMs = options.clock.monotonicMs();
  }

  start(): void {
    this.#wait();
    this.#sendNext();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Handles the acknowledgement of a part. `there` is the total number of parts that the receiver reports having. */
  acknowledge(part: number, there: number): void {
    const sent = this.#inFlight.get(part);
    if (sent !== undefined) {
      // Aborts if the receiver's count has not grown: the site has a new leader, which lacks the earlier parts and will ask
      // again.
      if (there <= sent.arrivedBefore) {
        this.#end(false);
        return;
      }
      this.#noteArrived(part, sent);
      if (this.#arrived === this.#options.parts) {
        this.#end(true);
        return;
      }
    }
    this.#wait();
    this.#sendNext();
  }

  #noteArrived(part: number, { nth, atMs, isAgain }: Sent): void {
    this.#inFlight.delete(part);
    this.#arrived++;
    this.#arrivedMs = this.#options.clock.monotonicMs();
    // Takes no round-trip sample from a retransmitted part, since it would be ambiguous (Karn's rule).
    if (isAgain) return;
    this.#timeoutMs = Math.min(Math.max(2 * (this.#arrivedMs - atMs), TIMEOUT_MS_MIN), TIMEOUT_MS_MAX);
    const overtaken = [...this.#inFlight].filter(([, other]) => other.nth + OVERTAKEN_MAX < nth);
    for (const [other] of overtaken) this.#send(other);
  }

  #sendNext(): void {
    while (this.#next < this.#options.parts && this.#inFlight.size < IN_FLIGHT_MAX) this.#send(this.#next++);
  }

  #send(part: number): void {
    const before = this.#inFlight.get(part);
    this.#inFlight.delete(part);
    this.#inFlight.set(part, {
      nth: this.#sendings++,
      atMs: this.#options.clock.monotonicMs(),
      isAgain: before !== undefined,
      arrivedBefore: before?.arrivedBefore ?? this.#arrived,
    });
    this.#options.send(part);
  }

  #wait(): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.setTimer(this.#timeoutMs, () => this.#timedOut());
  }

  #timedOut(): void {
    if (this.#options.clock.monotonicMs() - this.#arrivedMs >= GIVE_UP_MS) {
      this.#end(false);
      return;
    }
    this.#timeoutMs = Math.min(2 * this.#timeoutMs, TIMEOUT_MS_MAX);
    this.#wait();
    const [longestAgo] = this.#inFlight.keys();
    if (longestAgo !== undefined) this.#send(longestAgo);
  }

  #end(isThere: boolean): void {
    this.stop();
    this.#options.onEnd(isThere);
  }
}
