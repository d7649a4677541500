import type { Clock, Timer } from '../../../core/time/index.ts';

export interface SyncDelays {
  /** Minimum time between syncs for readings that are not urgent. */
  readingInterval: number;
  /** If above 0, every reading waits this long instead, even an urgent one. */
  reading: number;
}

/** Used to guess whether a publisher is waiting for its PUBACK. */
export interface PublisherPace {
  readonly connection: { readonly pendingPublishes: number };
  /** Monotonic time of its last PUBACK; undefined before the first. */
  readonly ackedMs: number | undefined;
}

/** A publisher with this many unacknowledged messages is sending a backlog, and is not delayed. */
const BACKLOG_MESSAGES = 8;
/** A message this soon after a PUBACK may have been waiting for it. Covers the round trip of a mobile link. */
const RESPONSE_MS_MAX = 300;

/**
 * Chooses the group-commit delay. A sync writes several KB regardless of content, so readings at sensor pace share one per
 * interval. The first after a quiet interval is not delayed, and one urgent message ends the wait.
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

  /** Whether to write the batch as soon as the disk is idle. */
  get isUrgent(): boolean {
    return this.#isUrgent;
  }

  /** Call for each message added to the batch. */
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
    // Do not delay a reading that has a subscriber, nor a connection's first reading: a battery device stays awake until its
    // PUBACK.
    if (hasSubscriber || ackedMs === undefined) return 0;
    const nowMs = this.#clock.monotonicMs();
    return nowMs - ackedMs < RESPONSE_MS_MAX ? 0 : this.#sealedMs + readingInterval - nowMs;
  }
}
