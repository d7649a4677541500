import { messageOf } from '../../core/base/errors/index.ts';
import type { Random } from '../../core/base/random/index.ts';
import type { Clock, Timer } from '../../core/base/time/index.ts';
import {
  type BrokerFindings,
  type FeedCursor,
  type FeedRequest,
  type FeedResult,
  type Inquiry,
  isForked,
  type Lineage,
  type Runs,
  tipOf,
} from '../../core/protocol/index.ts';
import type { ClientList, ClientsQuery } from '../../core/protocol/mqtt/clients.ts';
import type { ClockEras } from '../clock-eras/index.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';
import type { FeedBacklog } from './backlog.ts';
import type { InputRules } from './input-rules.ts';
import { FeedReader } from './reader.ts';
import type { RefusedRecords } from './refused.ts';
import type { Consumer, Offsets } from './scan.ts';
import type { StandIn } from './stand-in.ts';

export type OriginRequest = Exclude<FeedRequest, { type: 'origins' }>;
type FetchRequest = Extract<FeedRequest, { type: 'fetch' }>;

export interface FeedOriginOptions {
  site: string;
  store: BrokerStore;
  backlog: FeedBacklog;
  refused: RefusedRecords;
  inputs: InputRules;
  clock: Clock;
  random: Random;
  eras?: Pick<ClockEras, 'addTo'> | undefined;
  /** Undefined unless journals are replicated. */
  standIn?: Pick<StandIn, 'answer' | 'list'> | undefined;
  runs?: Runs | undefined;
  /** Cursor commits that arrive within this time share one journal record. */
  commitDelayMs: number;
  /** Called when one of this site's gateways fetches, with the shards that it is waiting for. */
  onAwaited?: (request: Pick<FetchRequest, 'urgent' | 'awaited' | 'waitMs'>) => void;
  onBusy?: (report: Extract<FeedRequest, { type: 'busy' }>) => void;
  inspect: (inquiry: Inquiry, topics: readonly string[], passesLinks: (topic: string) => boolean) => BrokerFindings;
  listClients: (query: ClientsQuery) => ClientList;
}

/** Limit on concurrent feed requests. Any beyond it get an error. */
export const REQUESTS_MAX = 4_096;
const EPOCH_DIGITS = 16;
/** A deferred cursor commit waits to share another journal write for at most this many times `commitDelayMs`. */
const DEFERRAL_FACTOR = 10;
/** A long poll of at least this length uses a coarse timer, since its timeout need not be exact. */
const IDLE_POLL_MS = 5_000;
/** Messages that the journal could not write are served after the written ones, to keep their order, but wait at most this long. */
const REFUSED_WAIT_MS = 1_000;

/** Serves feed requests from this broker's journal. */
export class FeedOrigin {
  readonly #options: FeedOriginOptions;
  readonly #store: BrokerStore;
  readonly #reader: FeedReader;
  readonly #polls = new Map<() => void, Offsets>();
  /** For each consuming site, the shards whose committed cursors are not yet in the journal. */
  readonly #unsaved = new Map<string, Set<number>>();
  #save: { sinceMs: number; isDeferred: boolean; timer: Timer; done: PromiseWithResolvers<void> } | undefined;
  #newEpoch: Promise<unknown> | undefined;
  #requests = 0;

  constructor(options: FeedOriginOptions) {
    this.#options = options;
    this.#store = options.store;
    this.#reader = new FeedReader(options.store);
    options.store.onRecord = (position, record) => {
      this.#reader.noteRecord(position, record);
      for (const [wake, from] of this.#polls) if (this.#reader.hasMore(from)) wake();
    };
    const wakeAll = (): void => this.endPolls();
    options.inputs.listeners.push(wakeAll);
    options.refused.onAdded = wakeAll;
  }

  /** Never rejects. */
  async answer(request: OriginRequest, consumer: Consumer): Promise<FeedResult> {
    if (this.#requests >= REQUESTS_MAX) return { type: 'error', reason: 'failed', detail: 'Too many open requests.' };
    this.#requests += 1;
    try {
      if ('copy' in request && request.copy !== undefined) {
        const answer = await this.#options.standIn?.answer(request, request.copy, consumer);
        return answer ?? { type: 'error', reason: 'epoch', detail: 'This broker has no such copy.' };
      }
      const isOwn = consumer.isGateway && consumer.site === this.#options.site;
      if (request.type === 'inputs')
        return isOwn ? await this.#options.inputs.answer(request.inputs) : { type: 'otherSite' };
      if (request.type === 'clients')
        return isOwn ? { type: 'clients', ...this.#options.listClients(request.clients) } : { type: 'otherSite' };
      if (request.type === 'busy') {
        if (isOwn) this.#options.onBusy?.(request);
        return { type: 'committed' };
      }
      if (request.type === 'state') return await this.#withEras(await this.#state(consumer));
      if (request.type === 'inspect') {
        if (consumer.site !== this.#options.site) return { type: 'otherSite' };
        const { allows = () => true } = consumer;
        return { type: 'findings', findings: this.#options.inspect(request.inquiry, request.topics, allows) };
      }
      const offsets: Offsets =
        request.type === 'fetch' ? request.from : request.cursors.map((each) => [each.shard, each.offset]);
      // The consumer may have read a copy's last records, which take effect here only once their confirmation arrives.
      if (this.#options.runs && this.#isAhead(offsets))
        await new Promise<void>((resolve) => this.#store.queue.after(resolve));
      if (!this.#checkEpoch(request, offsets))
        return { type: 'error', reason: 'epoch', detail: 'The journal has a new epoch.' };
      if (request.type === 'commit') return await this.#commit(consumer.site, request.cursors, request.mayDefer);
      return await this.#withEras(await this.#fetch(request, consumer));
    } catch (error) {
      return { type: 'error', reason: 'failed', detail: messageOf(error) };
    } finally {
      this.#requests -= 1;
    }
  }

  /** Call when the journal is about to write, so that cursors that are due share its sync. */
  joinWrite(): void {
    const { clock, commitDelayMs } = this.#options;
    if (this.#save === undefined || clock.monotonicMs() - this.#save.sinceMs < commitDelayMs) return;
    // Save in a microtask, because the caller is in the middle of a journal append.
    queueMicrotask(() => this.#saveNow());
  }

  /** Responds to the waiting fetches now. */
  endPolls(): void {
    for (const wake of this.#polls.keys()) wake();
  }

  stop(): void {
    this.endPolls();
    this.#saveNow();
  }

  #withEras(result: FeedResult): FeedResult | Promise<FeedResult> {
    return this.#options.eras?.addTo(result) ?? result;
  }

  /**
   * Whether `epoch` is the current numbering of offsets. A consumer that is ahead of the journal, or has read another branch,
   * invalidates it: the journal's tail was lost, as after a restore.
   */
  #checkEpoch({ epoch, lineage }: Pick<FetchRequest, 'epoch' | 'lineage'>, offsets: Offsets): boolean {
    const { feed } = this.#store.state;
    const own = { runs: this.#options.runs, end: Number.POSITIVE_INFINITY };
    if (epoch === feed.epoch && (this.#isAhead(offsets) || isForked(lineage, own))) feed.epoch = undefined;
    return epoch === feed.epoch;
  }

  #isAhead(offsets: Offsets): boolean {
    const { received } = this.#store.state.feed;
    return offsets.some((each) => each[1] > received[each[0]]!);
  }

  #lineage(): Lineage | undefined {
    const { runs } = this.#options;
    return runs && { runs, end: this.#store.state.position + 1 };
  }

  async #state({ site, isGateway }: Consumer): Promise<FeedResult> {
    const { feed } = this.#store.state;
    const { offsets: oldest } = await this.#reader.oldest();
    while (feed.epoch === undefined) await this.#beginEpoch();
    const { epoch } = feed;
    if (isGateway && !feed.consumers.has(site)) {
      // Start another site's cursors at the oldest message, so that messages trimmed before it first connected do not count as
      // lost.
      const cursors = site === this.#options.site ? [] : oldest.map((offset, shard) => ({ shard, offset, counts: {} }));
      await this.#store.commit({ kind: 'feedCommit', epoch, site, cursors });
    }
    const shards = feed
      .cursorsOf(site)
      .map((cursor, shard) => ({ ...cursor, received: feed.received[shard]!, oldest: oldest[shard]! }));
    const copies = site === this.#options.site ? this.#options.standIn?.list() : undefined;
    return {
      type: 'state',
      epoch,
      site: this.#options.site,
      shards,
      ...(copies && { copies }),
      lineage: this.#lineage(),
    };
  }

  #beginEpoch(): Promise<unknown> {
    const epoch = Array.from({ length: EPOCH_DIGITS }, () => this.#options.random.below(16).toString(16)).join('');
    this.#newEpoch ??= this.#store.commit({ kind: 'feedEpoch', epoch }).finally(() => {
      this.#newEpoch = undefined;
    });
    return this.#newEpoch;
  }

  async #fetch(request: FetchRequest, consumer: Consumer): Promise<FeedResult> {
    const { from, waitMs, rulesVersion, awaited, isPause, refused: wanted } = request;
    const { inputs, refused } = this.#options;
    // Track the backlog only for this site, so that another site's gateways, perhaps on a slow link, never throttle local
    // devices.
    const backlog = consumer.site === this.#options.site && !request.skipsBacklog ? this.#options.backlog : undefined;
    backlog?.requested(from, waitMs);
    if (backlog !== undefined) this.#options.onAwaited?.(request);
    if (wanted !== undefined && backlog !== undefined) refused.hasRules = wanted.hasRules;
    if ((rulesVersion ?? inputs.version) === inputs.version && refused.waitedMs(wanted?.from) === undefined)
      await this.#poll(isPause ? from.filter(([shard]) => awaited?.includes(shard)) : from, waitMs);
    const waitedMs = refused.waitedMs(wanted?.from);
    const batch =
      wanted && waitedMs !== undefined && (waitedMs >= REFUSED_WAIT_MS || !this.#reader.hasMore(from))
        ? refused.read(wanted.from, from, this.#store.state.position + 1, consumer)
        : await this.#reader.read(from, consumer);
    batch.lineage = tipOf(this.#lineage());
    backlog?.served(from, batch);
    if ((rulesVersion ?? '') !== inputs.version) batch.rules = { version: inputs.version, spans: inputs.spans };
    return batch;
  }

  #poll(from: Offsets, waitMs: number): Promise<void> | undefined {
    if (waitMs === 0 || this.#reader.hasMore(from)) return undefined;
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel();
        this.#polls.delete(wake);
        resolve();
      };
      const timer = this.#options.clock.setTimer(waitMs, wake, waitMs >= IDLE_POLL_MS ? 'coarse' : undefined);
      this.#polls.set(wake, from);
    });
  }

  async #commit(site: string, cursors: readonly FeedCursor[], mayDefer = false): Promise<FeedResult> {
    const { clock, commitDelayMs } = this.#options;
    this.#store.state.feed.commit(site, cursors);
    const unsaved = this.#unsaved.getOrInsertComputed(site, () => new Set<number>());
    for (const { shard } of cursors) unsaved.add(shard);
    if (this.#save === undefined || (this.#save.isDeferred && !mayDefer)) {
      const { sinceMs = clock.monotonicMs(), done = Promise.withResolvers<void>(), timer: replaced } = this.#save ?? {};
      replaced?.cancel();
      const timer = clock.setTimer(commitDelayMs * (mayDefer ? DEFERRAL_FACTOR : 1), () => this.#saveNow());
      this.#save = { sinceMs, isDeferred: mayDefer, timer, done };
    }
    await this.#save.done.promise;
    return { type: 'committed' };
  }

  #saveNow(): void {
    const save = this.#save;
    this.#save = undefined;
    save?.timer.cancel();
    save?.done.resolve(this.#writeCursors());
  }

  async #writeCursors(): Promise<void> {
    const { feed } = this.#store.state;
    const { epoch = '' } = feed;
    const neededFrom = feed.neededFrom(this.#store.state.position + 1);
    const writes = [...this.#unsaved].map(([site, shards]) => {
      const cursors = feed.cursorsOf(site).filter(({ shard }) => shards.has(shard));
      return this.#store.commit({ kind: 'feedCommit', epoch, site, cursors });
    });
    this.#unsaved.clear();
    // Trim the journal even if the writes failed: on a full disk, only trimming makes room for the cursors.
    await Promise.all(writes).finally(() => this.#store.trim(neededFrom));
  }
}
