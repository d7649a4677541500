import type { Clock, Timer } from '../../../core/time/index.ts';

export interface SyncDelays {
  /** The shortest time between two syncs for readings that nobody waits for. */
  readingInterval: number;
  /** When above 0, every reading waits this long instead, whoever waits for it. */
  reading: number;
}

/** What decides whether a publisher is waiting for its PUBACK. */
export interface PublisherPace {
  readonly connection: { readonly pendingPublishes: number };
  /** Monotonic time of its last PUBACK; undefined before the first. */
  readonly ackedMs: number | undefined;
}

/** A publisher with so many unacknowledged messages is sending a backlog, which no delay may throttle. */
const BACKLOG_MESSAGES = 8;
/** A message this soon after a PUBACK may have been waiting for it. Covers the round trip of a mobile link. */
const RESPONSE_MS_MAX = 300;

/**
 * Decides how long a batch may gather before its sync. A sync writes several KB whatever it carries, so readings at sensor pace
 * share one per interval; the first after a quiet interval is not delayed. One message that somebody waits for ends the wait.
 */
export class SyncPacer {
  readonly #clock: Clock;
  readonly #delaysMs: SyncDelays;
  readonly #onDue: () => void;
  #timer: Timer | undefined;
  #isUrgent = false;
  #sealedMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, delaysMs: SyncDelays, onDue: () => void) {
    this.#clock = clock;
    this.#delaysMs = delaysMs;
    this.#onDue = onDue;
  }

  /** Whether the batch is to be sealed as soon as the disk is free. */
  get isUrgent(): boolean {
    return this.#isUrgent;
  }

  /** Notes a message that was added to the batch. */
  add(publisher: PublisherPace, isReading: boolean, hasSubscriber: boolean): void {
    if (this.#isUrgent) return;
    const isBacklog = publisher.connection.pendingPublishes >= BACKLOG_MESSAGES;
    const waitMs = isReading && !isBacklog ? this.#waitMs(publisher, hasSubscriber) : 0;
    if (waitMs > 0) this.#timer ??= this.#clock.setTimer(waitMs, this.#onDue);
    else this.#isUrgent = true;
  }

  sealed(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#isUrgent = false;
    this.#sealedMs = this.#clock.monotonicMs();
  }

  #waitMs({ ackedMs }: PublisherPace, hasSubscriber: boolean): number {
    const { reading, readingInterval } = this.#delaysMs;
    if (reading > 0) return reading;
    // A connection's first reading may be that of a device that stays awake until it has the PUBACK.
    if (hasSubscriber || ackedMs === undefined) return 0;
    const nowMs = this.#clock.monotonicMs();
    return nowMs - ackedMs < RESPONSE_MS_MAX ? 0 : this.#sealedMs + readingInterval - nowMs;
  }
}
