import type { Clock } from '../../core/base/time/index.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';
import { zeroPerShard } from '../persistence/state/index.ts';
import type { Batch } from './reader.ts';
import type { Offsets } from './scan.ts';

export interface FeedBacklogOptions {
  site: string;
  feed: Pick<BrokerStore['state']['feed'], 'received' | 'consumers'>;
  journalBytesMax: number;
  clock: Clock;
}

export interface BacklogSummary {
  messages: number;
  /** Age of the oldest message, to about a second, excluding time before the broker started. */
  ageMs: number;
  /** The majority topic in the largest shard's backlog, if any. */
  topic: string | undefined;
}

type Held = BacklogSummary & { bytes: number };

interface Shard {
  /** The offset up to which a gateway has fetched. */
  fetched: number;
  cost: number;
  activeUntilMs: number;
  isActive: boolean;
  /** The backlog's most frequent topic and its counter, by the Boyer-Moore majority vote algorithm. */
  topic: string;
  votes: number;
}

/** Per-message overhead, in equivalent payload bytes. */
const MESSAGE_COST = 128;
/** A gateway that has not fetched for this long counts as down. */
export const GATEWAY_SILENCE_MS = 5_000;
/** How long a gateway's `busy` report is valid. It is repeated every second. */
export const BUSY_REPORT_MS = 2_500;
const WINDOW = { costMin: 512 * 1_024, ms: 1_000, journalShareMax: 1 / 8 };
/** The rest of the journal is for other messages, for writes in flight, and for the segment that gateways are reading. */
const FULL_JOURNAL_SHARE = 1 / 2;
const HELD_JOURNAL_SHARE = 1 / 8;
const MARKS_MAX = 128;
const VOTES_MIN = 1_000;

export const ingestCost = (topic: string, payloadBytes: number): number => MESSAGE_COST + topic.length + payloadBytes;

/**
 * Tracks the messages that this site's gateways have yet to fetch. Only shards that a gateway is fetching count towards
 * backpressure: for the others, the journal is the outage buffer.
 */
export class FeedBacklog {
  /** Called after a gateway fetches a batch, with the batch's total `ingestCost`. */
  onProgress: (cost: number) => void = () => {};
  readonly #options: FeedBacklogOptions;
  readonly #shards: Shard[];
  /** Periodic samples of each shard's next offset, used to estimate the backlog's age. Each is kept until gateways fetch past it. */
  #marks: { atMs: number; offsets: number[] }[] = [];
  #activeCost = 0;
  /** The oldest messages that a gateway has fetched, but holds for a slow codec. */
  #held: (Held & { untilMs: number }) | undefined;
  /** The total `ingestCost` of the messages fetched in about the last `WINDOW.ms`. */
  #recent = { cost: 0, atMs: 0 };

  constructor(options: FeedBacklogOptions) {
    this.#options = options;
    const cursors = options.feed.consumers.get(options.site);
    // Assume at first that known gateways are fetching, because after a restart devices may reconnect before they do.
    const isActive = cursors !== undefined;
    const activeUntilMs = isActive ? options.clock.monotonicMs() + GATEWAY_SILENCE_MS : Number.NEGATIVE_INFINITY;
    this.#shards = zeroPerShard().map((_, shard) => {
      return { fetched: cursors?.[shard]?.offset ?? 0, cost: 0, activeUntilMs, isActive, topic: '', votes: 0 };
    });
  }

  /** About a second of gateway work, in `ingestCost`. */
  get window(): number {
    const costMax = this.#options.journalBytesMax * WINDOW.journalShareMax;
    return Math.min(costMax, Math.max(WINDOW.costMin, this.#recent.cost));
  }

  /** The `ingestCost` that can be added before the backlog exceeds the window. May be negative. */
  get room(): number {
    return this.window - this.#activeCost;
  }

  /** Whether the backlog must not grow, since the journal would drop messages that gateways are about to fetch. */
  get isFull(): boolean {
    return this.#activeCost > this.#options.journalBytesMax * FULL_JOURNAL_SHARE;
  }

  /** Counts a message on its way into the journal. Returns whether a gateway is fetching its shard. */
  add(index: number, topic: string, cost: number): boolean {
    const shard = this.#shards[index] as Shard;
    shard.cost += cost;
    if (shard.votes === 0) shard.topic = topic;
    shard.votes += shard.topic === topic ? 1 : -1;
    if (shard.isActive) this.#activeCost += cost;
    return shard.isActive;
  }

  /** Records a long poll from these offsets. */
  requested(from: Offsets, waitMs: number): void {
    const activeUntilMs = this.#options.clock.monotonicMs() + waitMs + GATEWAY_SILENCE_MS;
    for (const each of from) {
      const shard = this.#shards[each[0]] as Shard;
      shard.fetched = each[1];
      shard.activeUntilMs = activeUntilMs;
    }
    this.#recount();
  }

  /** Records that a gateway is still working on messages of these shards, so that its pause is not taken for an outage. */
  noteBusy(shards: readonly number[], held: Held): void {
    if (held.ageMs >= (this.#heldByGateway?.ageMs ?? 0))
      this.#held = { ...held, untilMs: this.#options.clock.monotonicMs() + BUSY_REPORT_MS };
    const activeUntilMs = this.#options.clock.monotonicMs() + GATEWAY_SILENCE_MS;
    for (const index of shards) {
      const shard = this.#shards[index] as Shard;
      shard.activeUntilMs = Math.max(shard.activeUntilMs, activeUntilMs);
    }
    this.#recount();
  }

  served(from: Offsets, { advances, messages }: Batch): void {
    const nowMs = this.#options.clock.monotonicMs();
    let total = 0;
    for (const each of from) (this.#shards[each[0]] as Shard).activeUntilMs = nowMs + GATEWAY_SILENCE_MS;
    for (const { shard, next } of advances) (this.#shards[shard] as Shard).fetched = next;
    const { topicStart, topicEnd, payloadStart, payloadEnd } = messages;
    for (let at = 0; at < messages.length; at++) {
      const shard = this.#shards[messages.shard[at]!] as Shard;
      const cost = MESSAGE_COST + topicEnd[at]! - topicStart[at]! + payloadEnd[at]! - payloadStart[at]!;
      shard.cost = Math.max(0, shard.cost - cost);
      total += cost;
    }
    const remaining = this.#recent.cost * Math.exp((this.#recent.atMs - nowMs) / WINDOW.ms);
    this.#recent = { cost: remaining + total, atMs: nowMs };
    this.#recount();
    this.onProgress(total);
  }

  /** Call about once a second. */
  update(): void {
    const { site, feed, clock } = this.#options;
    if (!feed.consumers.has(site)) return;
    this.#shards.forEach((shard, index) => {
      // Reset a drained shard's backlog cost, which may still include messages lost to disk errors or journal eviction.
      if (this.#waiting(index) === 0) shard.cost = shard.votes = 0;
    });
    this.#recount();
    if (this.#marks.length >= MARKS_MAX) this.#marks = this.#marks.filter((_, at) => at % 2 === 0);
    this.#marks.push({ atMs: clock.monotonicMs(), offsets: [...feed.received] });
    this.#dropFetchedMarks();
  }

  /** Undefined until a gateway of the site has used the feed. */
  summary(): BacklogSummary | undefined {
    const { site, feed, clock } = this.#options;
    if (!feed.consumers.has(site)) return undefined;
    this.#dropFetchedMarks();
    const nowMs = clock.monotonicMs();
    const waiting = this.#shards.map((_, index) => this.#waiting(index));
    const most = Math.max(...waiting);
    const { topic, votes } = this.#shards[waiting.indexOf(most)] as Shard;
    const unfetched = {
      messages: waiting.reduce((sum, each) => sum + each),
      ageMs: Math.round(nowMs - (this.#marks[0]?.atMs ?? nowMs)),
      topic: Math.min(votes, most) >= VOTES_MIN ? topic : undefined,
    };
    const held = this.#heldByGateway;
    return held === undefined || held.ageMs < unfetched.ageMs ? unfetched : held;
  }

  get #heldByGateway(): Held | undefined {
    return this.#options.clock.monotonicMs() < (this.#held?.untilMs ?? 0) ? this.#held : undefined;
  }

  #waiting(index: number): number {
    return Math.max(0, this.#options.feed.received[index]! - (this.#shards[index] as Shard).fetched);
  }

  #dropFetchedMarks(): void {
    this.#marks = this.#marks.filter(({ offsets }) => offsets.some((end, index) => end > this.#shards[index]!.fetched));
  }

  #recount(): void {
    const nowMs = this.#options.clock.monotonicMs();
    // The journal must keep the messages that a gateway holds, in case it restarts.
    this.#activeCost = Math.max(
      0,
      (this.#heldByGateway?.bytes ?? 0) - this.#options.journalBytesMax * HELD_JOURNAL_SHARE,
    );
    this.#shards.forEach((shard, index) => {
      shard.isActive = nowMs < shard.activeUntilMs;
      // Estimate the cost from the offsets too, since `add` sees neither bridged messages nor those from before a restart.
      if (shard.isActive) this.#activeCost += Math.max(shard.cost, this.#waiting(index) * MESSAGE_COST);
    });
  }
}
