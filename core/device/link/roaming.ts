import type { Random } from '../../base/random/index.ts';
import { backoffMs, type Clock, delay, type Timer } from '../../base/time/index.ts';
import { parseBrokerList } from '../../protocol/index.ts';
import { BrokerChoice, type LeaveReason } from './broker-choice.ts';
import type { KnownNodes } from './known-nodes.ts';

export interface RoamingOptions {
  brokers: readonly string[];
  /** The index of the client's preferred broker. Default: none; start at a random one. */
  ownBroker?: number | undefined;
  /**
   * How long to retry only the lost broker before failing over (default 0). Useful if messages are queued there, since waiting
   * for its restart is quicker than moving the session.
   */
  failoverDelayMs?: number;
  nodes?: KnownNodes | undefined;
  clock: Clock;
  random: Random;
  /** Called when the client should switch: its broker is draining, or its preferred one is back. */
  onLeave: () => void;
}

export type ConnectionEnd =
  /** The connect failed or the connection broke. */
  | 'failed'
  /** The broker is refusing clients (CONNACK 3). */
  | 'turnedAway'
  /** The client left for another broker. */
  | 'left';

/** A connection that lasts this long resets the backoff. */
const STABLE_MS = 5_000;
/**
 * For each reason to switch brokers: the initial delay, and the window over which clients spread their switches. A drain lasts
 * longer than its window; a broker that is back must first prove stable.
 */
const LEAVE: Record<LeaveReason, { firstMs: number; spreadMs: number }> = {
  draining: { firstMs: 0, spreadMs: 2_000 },
  ownIsBack: { firstMs: 10_000, spreadMs: 30_000 },
};

/** Decides where and when a client with one connection reconnects. */
export class Roaming {
  readonly #options: RoamingOptions;
  readonly #choice: BrokerChoice;
  /** The only broker tried during failoverDelayMs. */
  #home: string | undefined;
  /** The last connection before a restart, until the first attempt has repeated it. */
  #saved: KnownNodes['last'];
  #downSinceMs: number;
  #upSinceMs: number | undefined;
  #currentUrl: string | undefined;
  #failures = 0;
  #waitMs = 0;
  #leaveTimer: Timer | undefined;
  #leaveReason: LeaveReason | undefined;

  constructor(options: RoamingOptions) {
    const { brokers, ownBroker, clock, random } = options;
    this.#options = options;
    this.#choice = new BrokerChoice({ configured: brokers, own: ownBroker, random });
    this.#home = ownBroker === undefined ? undefined : brokers[ownBroker];
    this.#downSinceMs = clock.monotonicMs();
    this.#saved = options.nodes?.last;
  }

  /** The attempts that it takes to try every broker. */
  get size(): number {
    return this.#choice.size;
  }

  /** Resolves when the next attempt is due, or when the signal aborts. */
  wait(signal: AbortSignal): Promise<void> {
    return this.#waitMs > 0 ? delay(this.#options.clock, this.#waitMs, signal) : Promise.resolve();
  }

  next(): string {
    const { clock, failoverDelayMs = 0 } = this.#options;
    if (this.#home !== undefined && clock.monotonicMs() - this.#downSinceMs < failoverDelayMs) return this.#home;
    if (this.#saved === undefined) return this.#choice.next();
    const { url, list } = this.#saved;
    this.#saved = undefined;
    this.#choice.learn(url, list);
    this.#choice.connected(url);
    return url;
  }

  connected(url: string): void {
    this.#choice.connected(url);
    this.#currentUrl = url;
    this.#home = url;
    this.#upSinceMs = this.#options.clock.monotonicMs();
  }

  /** Handles a message on BROKERS_TOPIC. Invalid ones are ignored: a third-party broker may use the topic differently. */
  takeList(payload: Uint8Array): void {
    const list = parseBrokerList(payload);
    if (list === undefined || this.#currentUrl === undefined) return;
    this.#choice.learn(this.#currentUrl, list);
    this.#options.nodes?.learn(this.#currentUrl, list);
    const reason = this.#choice.leaveReason(this.#currentUrl);
    if (reason === this.#leaveReason) return;
    this.stop();
    if (reason === undefined) return;
    const { clock, random, onLeave } = this.#options;
    const { firstMs, spreadMs } = LEAVE[reason];
    this.#leaveReason = reason;
    this.#leaveTimer = clock.setTimer(firstMs + random.next() * spreadMs, onLeave);
  }

  /** Call when an attempt fails or a connection ends. */
  ended(end: ConnectionEnd): void {
    const { clock, random } = this.#options;
    const nowMs = clock.monotonicMs();
    this.stop();
    const wasStable = this.#upSinceMs !== undefined && nowMs - this.#upSinceMs >= STABLE_MS;
    if (this.#upSinceMs !== undefined) this.#downSinceMs = nowMs;
    this.#upSinceMs = undefined;
    this.#currentUrl = undefined;
    if (end !== 'failed') this.#home = undefined;
    if (wasStable || end === 'left') this.#failures = 0;
    // Back off only after trying every broker. Wait after a voluntary switch too, so that messages sent to the old broker are
    // forwarded before new ones.
    this.#waitMs = backoffMs(Math.floor(this.#failures++ / this.#choice.size), random);
  }

  /** Cancels a pending switch. Idempotent. */
  stop(): void {
    this.#leaveTimer?.cancel();
    this.#leaveTimer = undefined;
    this.#leaveReason = undefined;
  }
}
