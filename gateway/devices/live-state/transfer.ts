import type { Clock, Timer } from '../../../core/time/index.ts';

/** Parts under way at once: 192 KiB, well below the 1 MiB that a broker lets wait for a link. */
const UNDER_WAY_MAX = 4;
/** A part is taken for lost when one has arrived that was sent so many sendings later. */
const OVERTAKEN_MAX = 3;
const TIMEOUT_MS_FIRST = 4_000;
const TIMEOUT_MS_MIN = 1_000;
const TIMEOUT_MS_MAX = 30_000;
/** Without any new part arriving. */
const GIVE_UP_MS = 120_000;

export interface TransferOptions {
  clock: Clock;
  /** How many there are. */
  parts: number;
  send: (part: number) => void;
  /** All parts are there, or it is given up. Not called after stop(). */
  onEnd: (isThere: boolean) => void;
}

interface Sent {
  /** Which of all sendings it was. */
  nth: number;
  atMs: number;
  isAgain: boolean;
  /** Parts that had arrived when it was sent first. */
  arrivedBefore: number;
}

/**
 * A message on its way to another site, a few parts at a time, each sent until it is acknowledged. A part that others have overtaken is sent again
 * at once. When nothing comes back, the one that was sent longest ago is sent again after a time-out, which follows the line: it is twice the last round
 * trip, of a part that was sent once (Karn, Partridge 1987), and doubles each time.
 */
export class Transfer {
  readonly #options: TransferOptions;
  /** In the order in which they were sent last. */
  readonly #underWay = new Map<number, Sent>();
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

  /** A part has arrived where `there` parts of the message are by now. */
  acknowledge(part: number, there: number): void {
    const sent = this.#underWay.get(part);
    if (sent !== undefined) {
      // Another gateway hears for that site by now, and lacks what the one before it has taken. It asks by itself.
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
    this.#underWay.delete(part);
    this.#arrived++;
    this.#arrivedMs = this.#options.clock.monotonicMs();
    // Nobody knows which of two sendings has arrived.
    if (isAgain) return;
    this.#timeoutMs = Math.min(Math.max(2 * (this.#arrivedMs - atMs), TIMEOUT_MS_MIN), TIMEOUT_MS_MAX);
    const overtaken = [...this.#underWay].filter(([, other]) => other.nth + OVERTAKEN_MAX < nth);
    for (const [other] of overtaken) this.#send(other);
  }

  #sendNext(): void {
    while (this.#next < this.#options.parts && this.#underWay.size < UNDER_WAY_MAX) this.#send(this.#next++);
  }

  #send(part: number): void {
    const before = this.#underWay.get(part);
    this.#underWay.delete(part);
    this.#underWay.set(part, {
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
    const [longestAgo] = this.#underWay.keys();
    if (longestAgo !== undefined) this.#send(longestAgo);
  }

  #end(isThere: boolean): void {
    this.stop();
    this.#options.onEnd(isThere);
  }
}
