import type { Clock, Timer } from '../../../core/base/time/index.ts';
import type { BatchMessage, Session } from '../../persistence/state/index.ts';
import type { MessageRouter } from './message-router.ts';

export interface LinkPacerOptions {
  messageRouter: Pick<MessageRouter, 'backedUp' | 'isConnected' | 'isRecipient'>;
  clock: Clock;
  /** The queue limit of each session. */
  queueMessagesMax: number;
}

interface Batch {
  messages: readonly BatchMessage[];
  start: () => void;
}

/** How fast a subscriber has consumed messages since its full queue first delayed another broker's stream. */
interface Pace {
  sinceMs: number;
  periodStartMs: number;
  takenAtStart: number;
  isFast: boolean;
}

/** A fast subscriber consumes this fraction of its queue limit per period: 2,500 messages a second by default. */
const FAST = { part: 0.05, periodMs: 2_000 };
/** The longest that one subscriber may slow streams; reset when its queue empties. */
export const PACING_MS_MAX = 30_000;
/** Limit on messages that are awaiting fsync and so not yet in subscribers' queues, as a fraction of the queue limit. */
const SYNCING_PART = 0.25;
const POLL_MS = 10;

/**
 * Backpressure on incoming streams. A stream that is catching up would overflow a subscriber's queue, so its batches wait here
 * unacknowledged, limited by the stream's window. This also delays other subscribers, so only connected, fast subscribers are
 * waited for.
 */
export class LinkPacer {
  readonly #options: LinkPacerOptions;
  readonly #waiting = new Map<string, Batch[]>();
  readonly #paces = new WeakMap<Session, Pace>();
  #syncing = 0;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(options: LinkPacerOptions) {
    this.#options = options;
  }

  /** Calls `commit` once the subscribers have room, in the order of each origin's batches. */
  admit(origin: string, messages: readonly BatchMessage[], commit: () => Promise<void>): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const start = (): void => {
      this.#syncing += messages.length;
      const committed = commit().finally(() => {
        this.#syncing -= messages.length;
        this.#release();
      });
      resolve(committed);
    };
    this.#waiting.getOrInsert(origin, []).push({ messages, start });
    this.#release();
    return promise;
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#release();
  }

  #release(): void {
    const { clock, messageRouter } = this.#options;
    const awaited = [...messageRouter.backedUp].filter((session) => this.#isAwaited(session));
    for (const [origin, batches] of [...this.#waiting]) {
      const before = batches.length;
      while (batches[0] !== undefined && this.#mayStart(batches[0], awaited)) batches.shift()?.start();
      if (batches.length === before) continue;
      // Move this origin to the end of the map, so that origin brokers take turns.
      this.#waiting.delete(origin);
      if (batches.length > 0) this.#waiting.set(origin, batches);
    }
    if (this.#waiting.size === 0 || awaited.length === 0) return;
    this.#timer ??= clock.setTimer(POLL_MS, () => {
      this.#timer = undefined;
      this.#release();
    });
  }

  #mayStart({ messages }: Batch, awaited: readonly Session[]): boolean {
    const { messageRouter, queueMessagesMax } = this.#options;
    if (this.#isStopped) return true;
    if (this.#syncing >= queueMessagesMax * SYNCING_PART) return false;
    return !awaited.some((session) => messages.some((message) => messageRouter.isRecipient(session, message)));
  }

  #isAwaited(session: Session): boolean {
    const { clock, messageRouter } = this.#options;
    const { queue } = session;
    if (queue.waiting === 0) {
      messageRouter.backedUp.delete(session);
      this.#paces.delete(session);
    }
    if (!queue.isBackedUp || !messageRouter.isConnected(session)) return false;
    const nowMs = clock.monotonicMs();
    const pace = this.#paces.get(session) ?? {
      sinceMs: nowMs,
      periodStartMs: nowMs,
      takenAtStart: queue.taken,
      isFast: true,
    };
    this.#paces.set(session, pace);
    const periods = (nowMs - pace.periodStartMs) / FAST.periodMs;
    if (periods >= 1) {
      pace.isFast = queue.taken - pace.takenAtStart >= FAST.part * periods;
      pace.periodStartMs = nowMs;
      pace.takenAtStart = queue.taken;
    }
    return pace.isFast && nowMs - pace.sinceMs < PACING_MS_MAX;
  }
}
