import type { Clock, Timer } from '../../../core/base/time/index.ts';
import type { Connection } from '../server/index.ts';

export interface SyncDelays {
  /** Minimum time between syncs for readings that are not urgent. */
  readingInterval: number;
  /** If above 0, readings that are not urgent wait this long for a sync, even if the last sync was long ago. */
  reading: number;
  /** The longest wait of a QoS 0 reading, which its publisher does not retry after a crash. */
  qos0: number;
}

export type Publisher = Pick<Connection, 'pendingPublishes' | 'ackedMs' | 'pace'>;

/** A publisher with this many unacknowledged messages is sending a backlog, and is not delayed. */
const BACKLOG_MESSAGES = 8;
/** A message this soon after a PUBACK may have been waiting for it. Covers the round trip of a mobile link. */
const RESPONSE_MS_MAX = 300;
/**
 * If a publisher's next message follows a PUBACK within this time, the publisher was waiting for that PUBACK, and does not count as idle.
 */
const RESPONSE_MS_MIN = 5;
/**
 * A frequent publisher's credit is the time by which its PUBACKs may still be delayed. The credit grows by `idleShare` of the publisher's
 * idle time, so a client that awaits each PUBACK is slowed by at most that share.
 */
const CREDIT = { initialMs: -20, maxMs: 500, idleShare: 0.01 };
/**
 * How often the credit earned while idle is added to the publishers' balances. All get it at the same time, since one message from a
 * publisher without credit ends the delay for the entire batch.
 */
const PAYOUT_INTERVAL_MS = 1_000;

/**
 * Chooses the group-commit delay. A sync writes several KB regardless of content, so readings at sensor pace share one per
 * interval. The first after a quiet interval is not delayed, and one urgent message ends the wait.
 */
export class SyncPacer {
  readonly #clock: Clock;
  readonly #delaysMs: SyncDelays;
  readonly #onDue: () => void;
  #timer: Timer | undefined;
  #qos0Timer: Timer | undefined;
  #isUrgent = false;
  /**
   * When the current batch's group-commit delay ended; infinite until then. Delayed publishers keep a reference, to read the time later.
   */
  #wait = { endMs: Number.POSITIVE_INFINITY };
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

  /** Returns whether a message can wait for the group commit. Call it for each message, after counting it in `pendingPublishes`. */
  add(publisher: Publisher, mayWait: boolean, mayAwaitPuback = true): boolean {
    // An urgent batch is synced without delay, so no message can wait. Still call `#waitMs` if this is the publisher's only pending
    // message, because that call also updates the budget for delaying the publisher's later PUBACKs.
    if (this.#isUrgent && publisher.pendingPublishes !== 1) return false;
    const waitMs =
      mayWait && publisher.pendingPublishes < BACKLOG_MESSAGES ? this.#waitMs(publisher, mayAwaitPuback) : 0;
    if (this.#isUrgent) return false;
    if (waitMs > 0) this.#timer ??= this.#clock.setTimer(waitMs, this.#onDue);
    else {
      this.#isUrgent = true;
      this.#wait.endMs = this.#clock.monotonicMs();
    }
    return waitMs > 0;
  }

  /** Caps the batch's remaining wait at the `qos0` delay. Call it when a QoS 0 reading joins the batch. */
  limitForQos0(): void {
    this.#qos0Timer ??= this.#clock.setTimer(this.#delaysMs.qos0, this.#onDue);
  }

  sealed(): void {
    this.#qos0Timer?.cancel();
    this.#qos0Timer = undefined;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#isUrgent = false;
    this.#sealedMs = this.#clock.monotonicMs();
    this.#wait.endMs = Math.min(this.#wait.endMs, this.#sealedMs);
    this.#wait = { endMs: Number.POSITIVE_INFINITY };
  }

  #waitMs(publisher: Publisher, mayAwaitPuback: boolean): number {
    const { reading, readingInterval } = this.#delaysMs;
    const nowMs = this.#clock.monotonicMs();
    if (mayAwaitPuback && awaitsPuback(publisher, nowMs, this.#wait)) return 0;
    return reading > 0 ? reading : this.#sealedMs + readingInterval - nowMs;
  }
}

/**
 * Guesses whether delaying a PUBACK would slow the publisher. Only a trial delay shows that: a client that pipelines its messages keeps
 * sending, while one that awaits each PUBACK stops. So the time between a publisher's delayed messages adds to its credit, and the time
 * from its last message to the end of the delay is subtracted.
 */
function awaitsPuback(publisher: Publisher, nowMs: number, wait: { endMs: number }): boolean {
  const { ackedMs } = publisher;
  // Never delay a connection's first PUBACK, since a battery device stays awake until it arrives.
  if (ackedMs === undefined) return true;
  const idleMs = nowMs - ackedMs;
  const delayedMs = publisher.pace?.delayedMs;
  if (idleMs >= RESPONSE_MS_MAX && delayedMs === undefined) return false;
  const payout = Math.floor(nowMs / PAYOUT_INTERVAL_MS);
  publisher.pace ??= { creditMs: CREDIT.initialMs, earnedMs: 0, payout, delayedMs, wait };
  const { pace } = publisher;
  if (delayedMs !== undefined)
    pace.creditMs += delayedMs > ackedMs ? nowMs - delayedMs : delayedMs - Math.min(ackedMs, pace.wait.endMs);
  else if (idleMs >= RESPONSE_MS_MIN && publisher.pendingPublishes === 1) pace.earnedMs += idleMs * CREDIT.idleShare;
  if (pace.payout !== payout) {
    pace.creditMs += pace.earnedMs;
    pace.earnedMs = 0;
    pace.payout = payout;
  }
  pace.creditMs = Math.max(-CREDIT.maxMs, Math.min(CREDIT.maxMs, pace.creditMs));
  pace.delayedMs = pace.creditMs > 0 && nowMs < wait.endMs ? nowMs : undefined;
  pace.wait = wait;
  return pace.creditMs <= 0;
}
