import { codeOf, ERROR_CODES, messageOf } from '../../../core/base/errors/index.ts';
import { TokenBucket } from '../../../core/base/structures/index.ts';
import { delay } from '../../../core/base/time/index.ts';
import {
  AWAITED_PER_SECOND,
  deviceKey,
  FEED_WAIT_MS_MAX,
  type FeedRequest,
  type FeedResult,
  parseMeshTopic,
  tipOf,
} from '../../../core/protocol/index.ts';
import { followLineage, type Journal, type Partition, type Stretch } from '../accounting/index.ts';
import type { Readable, RecordBuffer } from '../buffer/index.ts';
import type { Intake, ShardProgress } from '../ingest/index.ts';
import { type FeedClient, TIMED_OUT } from './client.ts';
import { type Batch, LIVE_MS, LiveReader, type LiveReaderOptions } from './live-reader.ts';
import { FetchPacer } from './pacer.ts';
import { SlowLane } from './slow-lane.ts';

export type FeedState = Extract<FeedResult, { type: 'state' }>;
export type Fetch = Omit<Extract<FeedRequest, { type: 'fetch' }>, 'id'>;

export interface OriginReaderOptions extends LiveReaderOptions {
  site: string;
  gateway: string;
  client: Pick<FeedClient, 'request' | 'send' | 'localOrigin'>;
  intake: Pick<Intake, 'takeBatch' | 'forget'>;
  buffer: Pick<RecordBuffer, 'end'>;
  /** The fetch interval once the reader has caught up. Each batch costs a sync of the store. */
  intervalMs: number;
  /** The shards that automations read. A message on one of them ends the pause between fetches. */
  urgentShards?: () => number[] | undefined;
  /** Likewise, the shards that subscribers of the readings stream wait for. */
  streamedShards?: () => number[];
  /** How often a second such messages may end a pause. Default: AWAITED_PER_SECOND. */
  awaitedPerSecond?: number;
  /**
   * Whether the site's decoding settings are current enough to fetch; fetching pauses while false. `unreachableMs` is the monotonic time at
   * which the broker last failed to respond.
   */
  hasSettings?: ((unreachableMs: number) => boolean) | undefined;
  /** Saves the checkpoint. Never rejects. */
  save: () => Promise<void>;
  /** Called with the number of messages that were waiting in shards taken over from another gateway. */
  onInherited: (messages: number) => void;
  onBatch: () => void;
  /** Called with the copies of lost journals that the broker holds. */
  onCopies: (copies: NonNullable<FeedState['copies']>) => void;
}

/** The long poll's duration. It is short, since a request or its response may be lost. */
const WAIT_MS = 5_000;
/** The range of the request timeout. It doubles after each timeout, so that a batch gets through a slow link. */
const TIMEOUT_MS = { min: 5_000, max: 160_000 };
const RETRY_MS = { min: 50, max: 1_000 };
/** The pause after a batch of messages that the broker could not write. */
const REFUSED_PAUSE_MS = 100;
/** Once a backlog is this old, and has been read for this long, a second reader gives new messages to alerts and automations. */
const FAR_BEHIND_MS = 3_000;

export class OriginReader {
  readonly #origin: string;
  readonly #options: OriginReaderOptions;
  readonly #gained = new Set<number>();
  /** By shard: when this reader last resumed from a committed cursor instead of its own position, as after a failover. */
  readonly #resumedMs = new Map<number, number>();
  readonly #live: LiveReader;
  readonly #startMs: number;
  readonly #lane: SlowLane | undefined;
  /** Where the batch that is being ingested begins. */
  #ingesting: Parameters<LiveReader['readAhead']> | undefined;
  #interrupted = new AbortController();
  #timeoutMs = TIMEOUT_MS.min;
  #unreachableMs = Number.NEGATIVE_INFINITY;
  #retryMs = RETRY_MS.min;
  /** Another site publishes its own readings on the stream. */
  #isOtherSite = false;

  constructor(origin: string, options: OriginReaderOptions) {
    this.#origin = origin;
    this.#options = options;
    this.#live = new LiveReader(origin, options);
    this.#startMs = options.clock.wallMs();
    const { slowRules: rules } = options;
    const isBlocked = (): boolean => options.live?.isBlocked() === true;
    this.#lane = rules && new SlowLane({ ...options, origin, rules, isBlocked, onFailed: () => this.interrupt() });
  }

  /**
   * Call while the buffer refuses readings. A second reader then feeds new messages to alerts and automations until this one catches up.
   */
  readAhead(): void {
    if (this.#ingesting?.[0].state === 'up') void this.#live.readAhead(...this.#ingesting);
  }

  /**
   * Aborts the current fetch and reloads the broker's cursors. Call it when the owned shards, their offsets or the connection
   * change.
   */
  interrupt(gained: Iterable<number> = []): void {
    for (const shard of gained) this.#gained.add(shard);
    if (this.#gained.size > 0) this.#live.rewind();
    this.#interrupted.abort();
    this.#noteUnfollowed();
  }

  #noteUnfollowed(): void {
    const { delivery, clock } = this.#options;
    for (const journal of delivery.journals.all)
      if (journal.broker === this.#origin && journal.followedMs === Infinity) journal.followedMs = clock.wallMs();
  }

  /** Ends after `stopped` has aborted and `interrupt` was called. Never rejects. */
  async run(stopped: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    while (!stopped.aborted && this.isNeeded()) {
      this.#interrupted = new AbortController();
      const { signal } = this.#interrupted;
      try {
        const journal = await this.refresh(signal);
        if (journal !== undefined && this.#hasSettings()) await this.#follow(journal, signal, stopped);
      } catch (error) {
        const why = { origin: this.#origin, code: codeOf(error), reason: messageOf(error) };
        if (!stopped.aborted) log.error(why, 'failed to ingest a batch; retrying');
      }
      await this.#dropUnfinished();
      this.#noteUnfollowed();
      await delay(clock, this.#retryMs, signal);
      this.#retryMs = Math.min(RETRY_MS.max, 2 * this.#retryMs);
    }
    this.#live.stopReadingAhead();
  }

  /** Abandons the messages that wait for a slow codec, so that they are fetched again, by this gateway or the shard's next owner. */
  async #dropUnfinished(): Promise<void> {
    const shards = await this.#lane?.abort();
    if (!shards?.size) return;
    for (const { broker, partitions } of this.#options.delivery.journals.all)
      if (broker === this.#origin) for (const shard of shards) partitions[shard]?.rewind(({ held = 0 }) => held > 0);
    this.#options.intake.forget(shards);
  }

  #hasSettings(): boolean {
    return this.#options.hasSettings?.(this.#unreachableMs) !== false;
  }

  protected isNeeded(): boolean {
    return true;
  }

  protected fetch(request: Fetch, timeoutMs: number, signal: AbortSignal): Promise<FeedResult> {
    return this.#options.client.request(request, timeoutMs, signal);
  }

  /** Loads the broker's cursors and counts. Resolves with undefined if it is unreachable. */
  async refresh(signal: AbortSignal): Promise<Journal | undefined> {
    const { client, delivery, owns, clock } = this.#options;
    const before = delivery.journals.current(this.#origin);
    const offsets = before?.partitions.map(({ offset }) => offset) ?? [];
    const state = await client.request({ type: 'state', origin: this.#origin }, this.#timeoutMs, signal);
    if (signal.aborted) return undefined;
    // Retries if another response from the broker has replaced our record of its journal during the request.
    if (delivery.journals.current(this.#origin) !== before) return this.refresh(signal);
    if (state.type !== 'state') {
      this.#unreachableMs = clock.monotonicMs();
      if (before !== undefined) before.state = 'unreachable';
      return undefined;
    }
    const journal = before?.epoch === state.epoch ? before : this.#open(state.epoch, before);
    const isBehind = state.shards.some(({ shard, received }) => received < (offsets[shard] ?? 0));
    const isForked = !followLineage(journal, state.lineage);
    if (isForked || (journal === before && isBehind)) {
      // The broker lacks records that we have seen, so it was restored. A fetch beyond its end makes it start a new epoch. A replicated
      // broker may only be holding back records that we read from its copy, so it gets our real offsets and decides itself.
      const from = offsets.map((offset, shard): [number, number] => [shard, offset]);
      if (isForked || state.copies === undefined) from[0] = [0, Number.MAX_SAFE_INTEGER];
      client.send({ type: 'fetch', origin: this.#origin, epoch: state.epoch, from, waitMs: 0 });
      return undefined;
    }
    journal.state = 'up';
    this.#isOtherSite = state.site !== this.#options.site;
    journal.hasCopies = state.copies && true;
    journal.isRecovered = undefined;
    this.#options.onCopies(state.copies ?? []);
    for (const shardState of state.shards) {
      const partition = journal.partitions[shardState.shard] as Partition;
      partition.noteState(shardState);
    }
    delivery.noteJournalDrops(journal, owns, Math.round(clock.wallMs()));
    return journal;
  }

  #open(epoch: string, lost: Journal | undefined): Journal {
    const { delivery, clock, log, save } = this.#options;
    const journal = delivery.journals.open(this.#origin, epoch);
    journal.caughtUpMs ??= Math.round(clock.wallMs());
    if (lost !== undefined) {
      const cause = 'FEED_JOURNAL_LOST';
      delivery.noteJournalLost(lost, Math.round(clock.wallMs()));
      if (!lost.hasCopies) log.error({ code: cause, origin: this.#origin }, ERROR_CODES[cause].what);
      this.interrupt();
    }
    void save();
    return journal;
  }

  async #follow(journal: Journal, signal: AbortSignal, stopped: AbortSignal): Promise<void> {
    const { client, clock, owns, intervalMs, awaitedPerSecond = AWAITED_PER_SECOND } = this.#options;
    const owned = journal.partitions.filter(({ shard }) => owns(shard));
    for (const partition of owned) this.#attach(partition);
    const pacer = new FetchPacer(clock, intervalMs);
    const budget = new TokenBucket(awaitedPerSecond);
    /** A pause that the next fetch spends at the broker, which ends it for an awaited message. */
    let heldMs = 0;
    let behindSinceMs = Infinity;
    let hasMore = owned.some(({ received, offset }) => received > offset);
    while (!signal.aborted) {
      for (const partition of owned) this.#catchUp(partition);
      if (!hasMore && journal.state === 'up') journal.followedMs = Infinity;
      const from = owned.map(({ shard, offset }): [number, number] => [shard, offset]);
      const isLocal = client.localOrigin === this.#origin;
      const isPause = heldMs > 0;
      const waitMs = heldMs || (isLocal ? FEED_WAIT_MS_MAX : WAIT_MS);
      heldMs = 0;
      const urgent = this.#options.urgentShards?.()?.filter(owns) ?? [];
      const awaited = this.#awaitedShards();
      const request = {
        ...this.#live.request,
        epoch: journal.epoch,
        lineage: tipOf(journal.lineage),
        from,
        waitMs,
        ...(urgent.length > 0 && { urgent }),
        ...(awaited.length > 0 && { awaited }),
        ...(isPause && { isPause }),
      } as const;
      const requestedMs = Math.round(clock.wallMs());
      const isAtEnd: boolean = isLocal && !hasMore;
      if (isAtEnd) journal.polledMs = requestedMs + waitMs;
      const startMs = clock.monotonicMs();
      const batch = await this.fetch(request, waitMs + this.#timeoutMs, signal);
      const waitedMs = clock.monotonicMs() - startMs;
      if (isAtEnd) journal.polledMs = clock.wallMs();
      if (batch === TIMED_OUT) this.#timeoutMs = Math.min(TIMEOUT_MS.max, 2 * this.#timeoutMs);
      if (batch.type !== 'batch' || signal.aborted || !this.#hasSettings()) return;
      if (batch.refusedEnd !== undefined) {
        await this.#live.take(batch);
        journal.polledMs = clock.wallMs();
        if (!batch.hasMore) await delay(clock, REFUSED_PAUSE_MS, signal);
        continue;
      }
      // Rechecks the cursors before declaring a loss, since the broker also trims what another gateway has committed.
      if (batch.advances.some(({ lost }) => lost > 0) && !(await this.#isCurrent(journal, owned, signal))) return;
      // While a broker comes or goes, the readers of its journal and of its copy may have fetched the same messages.
      if (journal.hasCopies && owned.some(({ offset }, at) => offset !== from[at]?.[1])) return;
      if (!followLineage(journal, batch.lineage)) return;
      this.#options.onBatch();
      this.#ingesting = [journal, from];
      behindSinceMs = batch.hasMore ? Math.min(behindSinceMs, startMs + waitedMs) : Infinity;
      const ageMs = clock.wallMs() - batch.messages.receivedMs[batch.messages.length - 1]!;
      if (Math.min(ageMs, startMs - behindSinceMs) > FAR_BEHIND_MS) this.#live.skipBacklog(journal);
      await this.#ingest(journal, batch, stopped).finally(() => (this.#ingesting = undefined));
      await this.#lane?.waitForRoom(signal, (isBlocked) => {
        if (!isBlocked) this.#live.skipBacklog(journal);
        else if (this.#options.live?.hasRules()) void this.#live.readAhead(journal, from);
      });
      this.#retryMs = RETRY_MS.min;
      pacer.note(batch.messages);
      hasMore = batch.hasMore;
      if (hasMore) continue;
      journal.caughtUpMs = requestedMs;
      // `#live` reads newer messages for alerts while this reader is blocked. Stop it only if this batch was ingested quickly: after a slow
      // one, more messages have queued up, so this reader is still behind.
      if (clock.monotonicMs() - startMs - waitedMs < LIVE_MS) this.#live.stopReadingAhead();
      this.#timeoutMs = TIMEOUT_MS.min;
      const pauseMs = pacer.pauseMs(waitedMs);
      // After a pause without messages, a long poll follows, so that an idle site has no wakeups.
      if (pauseMs === 0 || (isPause && batch.messages.length === 0)) continue;
      const delayMs =
        this.#awaitedShards().length > 0 ? Math.min(pauseMs, budget.take(1, clock.monotonicMs())) : pauseMs;
      if (delayMs > 0) await delay(clock, delayMs, signal);
      heldMs = Math.ceil(pauseMs - delayMs);
    }
  }

  #awaitedShards(): number[] {
    const { urgentShards, streamedShards, owns } = this.#options;
    const streamed = this.#isOtherSite ? undefined : streamedShards?.();
    return [...new Set([...(urgentShards?.() ?? []), ...(streamed ?? [])])].filter(owns);
  }

  #attach(partition: Partition): void {
    if (this.#gained.has(partition.shard)) this.#resumedMs.delete(partition.shard);
    this.#catchUp(partition);
    if (!this.#gained.delete(partition.shard)) return;
    partition.noteForgotten();
    partition.inheritedEnd = partition.received;
    this.#options.onInherited(partition.received - partition.offset);
  }

  #catchUp(partition: Partition): void {
    const { shard, isOvertaken } = partition;
    if (isOvertaken || !this.#resumedMs.has(shard)) this.#resumedMs.set(shard, this.#options.clock.wallMs());
    partition.catchUp();
  }

  async #isCurrent(journal: Journal, owned: readonly Partition[], signal: AbortSignal): Promise<boolean> {
    return (await this.refresh(signal)) === journal && !owned.some(({ isOvertaken }) => isOvertaken);
  }

  async #ingest(journal: Journal, batch: Batch, stopped: AbortSignal): Promise<void> {
    const { intake, buffer, clock, delivery } = this.#options;
    this.#live.noteRules(batch);
    const hasUnread = delivery.journals.hasUnreadBeside(journal, clock.wallMs(), this.#startMs);
    const shards: (ShardProgress & { stretch: Stretch })[] = [];
    for (const { shard, next, lost } of batch.advances) {
      const partition = journal.partitions[shard] as Partition;
      const { replayEnd, inheritedEnd } = partition;
      const stretch = partition.begin(next, buffer.end);
      stretch.counts.lost = lost;
      shards[shard] = {
        stretch,
        counts: stretch.counts,
        replayEnd,
        inheritedEnd,
        resumedMs: this.#resumedMs.get(shard),
        unseenMs: hasUnread ? Infinity : delivery.journals.unseenMs(shard),
      };
    }
    const { messages, eras } = batch;
    const rules = this.#live.rules.history;
    const fetched = { origin: this.#origin, messages, eras, rules, shards, backlogEndMs: clock.wallMs() - LIVE_MS };
    const slow = this.#lane?.sorter(fetched);
    try {
      await intake.takeBatch({ ...fetched, slow }, stopped, this.#declareLost(journal, batch));
    } catch (error) {
      const rewound = journal.partitions.filter((each) => each.rewind(({ to }) => !Number.isFinite(to)));
      intake.forget(new Set([...batch.advances, ...rewound].map(({ shard }) => shard)));
      throw error;
    }
    slow?.start();
    for (const { stretch } of Object.values(shards)) if (!stretch.held) stretch.to = buffer.end;
    if (shards.some(({ stretch }) => stretch.counts.suspect > 0)) delivery.onSuspect?.();
  }

  /**
   * Builds the gap record that reports lost messages to the store. Devices with messages in this batch's affected shards are
   * noted as affected.
   */
  #declareLost(journal: Journal, { advances, messages }: Batch): Readable[] {
    const { site, delivery, owns, clock, log } = this.#options;
    const count = advances.reduce((sum, { lost }) => sum + lost, 0);
    if (count === 0) return [];
    const affected = new Set(advances.filter(({ lost }) => lost > 0).map(({ shard }) => shard));
    const sources = [...messages].flatMap(({ shard, topic }) => (affected.has(shard) && parseMeshTopic(topic)) || []);
    const devices = new Set(sources.map((source) => deviceKey(source.site, source.device)));
    const nowMs = Math.round(clock.wallMs());
    const cause = 'FEED_MESSAGES_LOST';
    delivery.noteJournalDrops(journal, owns, nowMs, [...devices]);
    log.error({ code: cause, origin: this.#origin, count }, ERROR_CODES[cause].what);
    const toMs = messages.length > 0 ? messages.receivedMs[0]! : nowMs;
    const gap = { node: this.#origin, to: this.#options.gateway, cause, count, fromMs: toMs, toMs };
    return [{ type: 'linkgap', site, gap }];
  }
}
