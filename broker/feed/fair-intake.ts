import type { Clock, Timer } from '../../core/base/time/index.ts';
import type { FeedRequest } from '../../core/protocol/index.ts';
import { BUSY_REPORT_MS, type FeedBacklog, ingestCost } from './backlog.ts';

export interface Publisher {
  describe(): { account: string; clientId: string };
  /** Resumes reading after `allowedBytes` returned 0. */
  resume(): void;
  /** Called during a pause, because the client's PINGREQs are not being read. */
  keepAlive(): void;
}

export interface ThrottledPublisher {
  account: string;
  clientId: string;
  /** The topic of its last message. */
  topic: string;
  forMs: number;
}

/** What each connection may publish although the window is full, in bytes plus overhead (`ingestCost`). */
const GUARANTEES = {
  /** A burst of about 150 readings, then 70 a second. */
  usual: { burst: 32 * 1_024, perMs: 16 },
  /** Once the usual guarantees together outrun the gateways: enough for a sensor that reports every few seconds. */
  overload: { burst: 1_024, perMs: 1 / 16 },
  fullJournal: { burst: 0, perMs: 0 },
} as const;
/** Beyond the window, connections may together publish this fraction of what gateways fetch, so that the backlog shrinks. */
const REPAID_SHARE = 0.75;
/** When a gateway fetches a batch, this fraction of its size goes to paused connections as credit. The rest shrinks the backlog. */
const REFILL_SHARE = 0.5;
/** A cautious estimate of `ingestCost` per byte read, since the shortest messages cost several times their size. */
const COST_PER_BYTE = 8;
const READ_BYTES_MIN = 1_024;
const TICK_MS = 250;
/**
 * For this long after the backlog was full, connections use only their own credit; otherwise the first to resume would take all
 * the room.
 */
const CONTENDED_MS = 1_000;
/** A connection is reported as throttled after `afterMs` of repeated pauses, until `quietMs` pass without one. */
const REPORT = { afterMs: 1_000, quietMs: 2_000, rateShare: 0.25 };

/**
 * Shares the gateways' capacity between connections, by backpressure. The feed is first in, first out, so one client's backlog
 * delays everyone's readings and alerts. While the backlog fills its window, a connection that has used up its credit is not
 * read. Each batch that a gateway fetches makes room, which the paused connections share equally.
 *
 * The unit is the connection and not the account, since the devices of a home often share one login.
 */
export class FairIntake {
  pauses = 0;
  /** The `ingestCost` that was published beyond the window, less the gateways' progress since. */
  overdraft = 0;
  /** The topics on which a gateway holds too many messages for a slow codec, and when each report expires. */
  readonly crowded = new Map<string, number>();
  readonly backlog: FeedBacklog;
  readonly clock: Clock;
  readonly #paused = new Set<IntakeShare>();
  readonly #recent = new Map<IntakeShare, { firstMs: number; lastMs: number; chargedBefore: number }>();
  readonly #bridges = new Map<string, { share: IntakeShare; waiting: (() => void)[] }>();
  #fullMs = Number.NEGATIVE_INFINITY;
  #isContended = false;
  #timer: Timer | undefined;

  constructor(backlog: FeedBacklog, clock: Clock) {
    this.backlog = backlog;
    this.clock = clock;
    backlog.onProgress = (cost) => {
      this.overdraft = backlog.room > 0 ? 0 : Math.max(0, this.overdraft - cost * REPAID_SHARE);
      this.#grant(Math.max(backlog.room, cost * REFILL_SHARE));
    };
  }

  get guarantee(): { burst: number; perMs: number } {
    if (this.backlog.isFull) return GUARANTEES.fullJournal;
    return this.overdraft > this.backlog.window ? GUARANTEES.overload : GUARANTEES.usual;
  }

  /** Takes the report of a gateway that is working through slow messages, and pauses the publishers of the `crowded` topics. */
  noteBusy({ shards, held, crowded }: Extract<FeedRequest, { type: 'busy' }>): void {
    this.backlog.noteBusy(shards, held);
    this.#expireCrowded();
    for (const topic of crowded) this.crowded.set(topic, this.clock.monotonicMs() + BUSY_REPORT_MS);
  }

  open(publisher: Publisher): IntakeShare {
    return new IntakeShare(this, publisher);
  }

  /**
   * Counts a message from a bridge, and resolves when the bridge may take another. The journal buffers its backlog better than the
   * remote broker's queue, so the bridge waits only while the journal is full.
   */
  async takeBridged(clientId: string, shard: number, topic: string, payloadBytes: number): Promise<void> {
    if (!this.backlog.isFull) {
      this.backlog.add(shard, topic, ingestCost(topic, payloadBytes));
      return;
    }
    const { share, waiting } = this.#bridges.getOrInsertComputed(clientId, () => {
      const waiting: (() => void)[] = [];
      const resume = (): void => waiting.splice(0).forEach((wake) => void wake());
      return {
        waiting,
        share: this.open({ describe: () => ({ account: clientId, clientId }), resume, keepAlive() {} }),
      };
    });
    share.charge(shard, topic, payloadBytes);
    if (share.allowedBytes() === 0) await new Promise<void>((resolve) => waiting.push(resolve));
  }

  close(share: IntakeShare): void {
    this.#paused.delete(share);
    this.#recent.delete(share);
  }

  /** Spare backlog capacity that any connection may use, in `ingestCost`. Zero while capacity is rationed. */
  get freeRoom(): number {
    return this.#isContended ? 0 : this.backlog.room;
  }

  /** The throttled publishers, fastest first. Omits moderate clients that were only paused briefly during another's flood. */
  throttled(): ThrottledPublisher[] {
    const nowMs = this.clock.monotonicMs();
    const ranked = [...this.#recent]
      .filter(([, { firstMs, lastMs }]) => lastMs - firstMs >= REPORT.afterMs && nowMs - lastMs <= REPORT.quietMs)
      .map(([share, { firstMs, lastMs, chargedBefore }]) => {
        return {
          share,
          forMs: Math.round(lastMs - firstMs),
          rate: (share.charged - chargedBefore) / (nowMs - firstMs),
        };
      })
      .sort((one, other) => other.rate - one.rate);
    return ranked
      .filter(({ rate }) => rate >= (ranked[0]?.rate ?? 0) * REPORT.rateShare)
      .map(({ share, forMs }) => ({ ...share.publisher.describe(), topic: share.topic, forMs }));
  }

  pause(share: IntakeShare): void {
    const nowMs = this.clock.monotonicMs();
    const recent = this.#recent.get(share);
    if (recent !== undefined && nowMs - recent.lastMs <= REPORT.quietMs) recent.lastMs = nowMs;
    else this.#recent.set(share, { firstMs: nowMs, lastMs: nowMs, chargedBefore: share.charged });
    if (this.backlog.room <= 0) this.#fullMs = nowMs;
    if (!this.#paused.has(share)) this.pauses += 1;
    this.#paused.add(share);
    share.publisher.keepAlive();
    this.#timer ??= this.clock.setTimer(TICK_MS, () => {
      this.#timer = undefined;
      this.#grant(Math.max(0, this.backlog.room));
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #grant(cost: number): void {
    this.#expireCrowded();
    const paused = [...this.#paused];
    const entitled = paused.filter(({ topic }) => !this.crowded.has(topic));
    this.#isContended = this.clock.monotonicMs() - this.#fullMs < CONTENDED_MS;
    for (const share of entitled) share.granted = share.credit += cost / entitled.length;
    for (const share of paused) {
      if (share.available() <= 0) this.pause(share);
      else if (this.#paused.delete(share)) share.publisher.resume();
    }
  }

  #expireCrowded(): void {
    for (const [topic, untilMs] of this.crowded) if (untilMs < this.clock.monotonicMs()) this.crowded.delete(topic);
  }
}

export class IntakeShare {
  readonly publisher: Publisher;
  /** How much the connection may still publish, in `ingestCost`. A large message makes it negative. */
  credit: number = GUARANTEES.usual.burst;
  /** The part of `credit` that is the connection's share of fetched batches, which it keeps when its guarantee shrinks. */
  granted = 0;
  charged = 0;
  topic = '';
  readonly #intake: FairIntake;
  #refilledMs: number;

  constructor(intake: FairIntake, publisher: Publisher) {
    this.#intake = intake;
    this.publisher = publisher;
    this.#refilledMs = intake.clock.monotonicMs();
  }

  /** Call for each message that enters the feed. */
  charge(shard: number, topic: string, payloadBytes: number): void {
    const cost = ingestCost(topic, payloadBytes);
    const { backlog } = this.#intake;
    if (!backlog.add(shard, topic, cost)) return;
    if (backlog.room < 0) this.#intake.overdraft += cost;
    this.credit -= cost;
    this.granted -= cost;
    this.charged += cost;
    this.topic = topic;
  }

  /** How many bytes may be read from the connection now. Returning 0 pauses it until `publisher.resume()` is called. */
  allowedBytes(): number {
    const available = this.available();
    if (available > 0) return Math.max(READ_BYTES_MIN, Math.floor(available / COST_PER_BYTE));
    this.#intake.pause(this);
    return 0;
  }

  available(): number {
    const { freeRoom: room, clock, crowded } = this.#intake;
    if (crowded.size > 0 && crowded.has(this.topic)) return 0;
    // While the backlog has spare capacity, forgive any negative credit.
    if (room > 0) this.credit = Math.max(0, this.credit);
    else {
      const { burst, perMs } = this.#intake.guarantee;
      if (this.credit <= 0) {
        const nowMs = clock.monotonicMs();
        this.credit += (nowMs - this.#refilledMs) * perMs;
        this.#refilledMs = nowMs;
      }
      this.credit = Math.min(this.credit, Math.max(burst, this.granted));
    }
    return Math.max(this.credit, room);
  }
}
