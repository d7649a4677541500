import type { Clock, Timer } from '../../core/time/index.ts';
import type { QueueBounds, Session } from '../persistence/state/index.ts';

export interface BackpressureOptions {
  clock: Clock;
  /** Of a session's queue. */
  bounds: QueueBounds;
  isConnected: (session: Session) => boolean;
}

/** Of the bounds of a queue: where others begin to wait, and where they go on. The rest is for what was read before. */
const HIGH_WATERMARK = 1 / 4;
const EASED = 1 / 5;
const LOOK_MS = 20;
/**
 * Nobody knows when a gateway that has acknowledged nothing for 2 s will: others do not wait for it until it does. Told in looks, since a broker
 * that stood still itself has not read what the gateway said.
 */
const STANDSTILL_LOOKS = 100;
/** So many go on at the first look that finds room, twice as many at each that follows: all at once would fill the queue beyond its bound. */
const ADMITTED_FIRST = 64;

/**
 * Whether a gateway that is connected, and works, has so much waiting for it that publishers and the links had better wait too. What is beyond the bound
 * of its queue was acknowledged and would be lost; what a publisher has no acknowledgement for it keeps, and another broker has it in its journal.
 */
export class Backpressure {
  readonly #options: BackpressureOptions;
  /** Whom the others wait for. */
  #session: Session | undefined;
  #landed = 0;
  #looksWithoutMove = 0;
  /** Set while anybody is to wait. */
  #timer: Timer | undefined;
  #waiting: (() => void)[] = [];
  #admitted = ADMITTED_FIRST;
  /** Those that did not move on, and how much they had acknowledged. */
  readonly #passedOver = new WeakMap<Session, number>();
  #isStopped = false;

  constructor(options: BackpressureOptions) {
    this.#options = options;
  }

  /** Undefined when there is room. Otherwise resolves when the caller may go on, in the order of the calls. */
  room(): Promise<void> | undefined {
    if (this.#timer === undefined) return undefined;
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** These have got messages. */
  look(sessions: readonly Session[]): void {
    if (this.#session !== undefined || this.#isStopped) return;
    let last: Session | undefined;
    for (const session of sessions) {
      if (session === last) continue;
      last = session;
      if (!this.#fills(session, HIGH_WATERMARK) || !session.isGateway || !this.#options.isConnected(session)) continue;
      const { landed } = session.queue;
      if (this.#passedOver.get(session) === landed) continue;
      this.#session = session;
      this.#landed = landed;
      this.#looksWithoutMove = 0;
      this.#admitted = ADMITTED_FIRST;
      if (this.#timer === undefined) this.#lookAgain();
      return;
    }
  }

  /** Nobody is to wait any more. */
  stop(): void {
    this.#isStopped = true;
    this.#session = undefined;
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const goOn of this.#waiting.splice(0)) goOn();
  }

  #lookAgain(): void {
    this.#timer = this.#options.clock.setTimer(LOOK_MS, () => {
      if (this.#session === undefined || !this.#isToBeWaitedFor(this.#session)) {
        this.#session = undefined;
        for (const goOn of this.#waiting.splice(0, this.#admitted)) goOn();
        this.#admitted *= 2;
        if (this.#waiting.length === 0) {
          this.#timer = undefined;
          return;
        }
      }
      this.#lookAgain();
    });
  }

  #isToBeWaitedFor(session: Session): boolean {
    const { landed } = session.queue;
    this.#looksWithoutMove = landed === this.#landed ? this.#looksWithoutMove + 1 : 0;
    this.#landed = landed;
    if (this.#looksWithoutMove >= STANDSTILL_LOOKS) {
      this.#passedOver.set(session, landed);
      return false;
    }
    return this.#options.isConnected(session) && this.#fills(session, EASED);
  }

  #fills({ queue }: Session, part: number): boolean {
    const { messagesMax, bytesMax } = this.#options.bounds;
    return queue.waiting > part * messagesMax || queue.bytes > part * bytesMax;
  }
}
