import { setMaxListeners } from 'node:events';
import { delay, waitAtMost } from '../../../core/base/time/index.ts';
import { tipOf } from '../../../core/protocol/index.ts';
import { journalId, type Stretch } from '../accounting/index.ts';
import type { RecordBuffer } from '../buffer/index.ts';
import type { FeedClient } from './client.ts';
import { CopyReader } from './copy-reader.ts';
import { type FeedState, OriginReader, type OriginReaderOptions } from './origin-reader.ts';

export interface FeedConsumerOptions extends Omit<OriginReaderOptions, 'onInherited' | 'onBatch' | 'onCopies'> {
  client: FeedClient;
  /** True if there is no other gateway, so none commits cursors or needs this one's sequence numbers. */
  isOnlyGateway: boolean;
  buffer: Pick<RecordBuffer, 'end' | 'log' | 'sync'>;
  /** Every buffer record below this position has been stored or rejected by the store, and is durable in the buffer. */
  settledPosition: () => number;
  /**
   * Sends the standby gateway the sequence numbers of stored and rejected readings, since after a takeover it reads only uncommitted
   * messages. Awaited on every pass of the commit loop, even if there is no cursor to commit. Never rejects.
   */
  beforeCommit: () => unknown;
  /** Flushes the small writes to the in-process store that are being delayed in order to combine them. */
  flushDeferred?: () => Promise<unknown>;
  /** Brokers that are gone for good. */
  removed?: readonly string[] | undefined;
  /** Those of `removed` whose journals were read to the end. */
  drained?: readonly string[] | undefined;
}

/** Brokers are discovered more often in the first `eagerMs`, while the mesh's links come up; later, new brokers are rare. */
const DISCOVERY = { eagerIntervalMs: 1_000, eagerMs: 30_000, intervalMs: 3_000 };
const REFRESH_INTERVAL_MS = 10_000;
const TIMEOUT_MS = 5_000;
/** How long a status request waits for the brokers. */
const REFRESH_WAIT_MS = 500;
/** The cursor commit interval grows with the number of devices, so that commits take at most `costShare` of the time. */
const COMMIT = { intervalMsMin: 500, intervalMsMax: 5_000, costShare: 0.02 };
/** The longer commit interval while nothing new is stored. Cursors can then only advance over messages that produced no records. */
const UNCHANGED_COMMIT_MS = 2_000;

/** Consumes the feeds of all brokers, and commits a cursor once the store has everything below it. */
export class FeedConsumer {
  /** How many messages were waiting in shards taken over since startup, and the delay from the last takeover to its first fetch. */
  readonly takeovers = { readings: 0, lastMs: 0 };
  readonly #options: FeedConsumerOptions;
  /** By broker, or by journal id for the readers of copies. */
  readonly #readers = new Map<string, OriginReader>();
  readonly #running = new Set<Promise<void>>();
  readonly #stopped = new AbortController();
  #hasSettings: OriginReaderOptions['hasSettings'];
  #gainedMs = 0;
  #lastCommit = { position: -1, atMs: 0 };
  #wake: () => void = () => {};

  constructor(options: FeedConsumerOptions) {
    this.#options = options;
    setMaxListeners(0, this.#stopped.signal);
  }

  /**
   * Starts reading the feeds. Fetching pauses while `hasSettings` is false, that is, while the site's decoding settings may be outdated.
   */
  start(hasSettings?: OriginReaderOptions['hasSettings']): void {
    this.#hasSettings = hasSettings;
    const { clock, client, delivery, removed = [], drained = [] } = this.#options;
    for (const journal of removed.flatMap((broker) => delivery.journals.current(broker) ?? [])) {
      const atMs = Math.round(clock.wallMs());
      delivery.noteJournalLost(journal, atMs);
      if (drained.includes(journal.broker) && journal.partitions.every((each) => each.totals(false).unread === 0))
        delivery.noteRecovery(journal, true, atMs);
    }
    for (const { broker, state } of delivery.journals.all) if (state !== 'lost') this.#read(broker);
    client.onChange = () => void this.refresh();
    this.#running.add(this.#runRounds());
  }

  /** Call before the connection closes. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    this.restart();
    await Promise.all(this.#running);
    await this.#flush();
    await this.#commit();
  }

  /** Call after a reconnect or a change of the owned shards. */
  restart(gained: readonly number[] = []): void {
    if (gained.length > 0) this.#gainedMs = this.#options.clock.monotonicMs();
    for (const reader of this.#readers.values()) reader.interrupt(gained);
    this.#wake();
    void this.#discover();
  }

  /** Refreshes the delivery counts from the brokers, waiting at most REFRESH_WAIT_MS for their responses. */
  async refresh({ syncs = true } = {}): Promise<void> {
    const { signal } = this.#stopped;
    this.#readCopies();
    const refreshed = this.#discover().then(() =>
      Promise.all([...this.#readers.values()].map((each) => each.refresh(signal))),
    );
    await waitAtMost(this.#options.clock, REFRESH_WAIT_MS, Promise.all([refreshed, syncs && this.#flush()]));
    this.settle();
    this.#lastCommit.position = -1;
    this.#wake();
  }

  /**
   * Advances the feed cursors past the records that the store has accepted or rejected. Records that the buffer lost are fetched
   * again.
   */
  settle(): void {
    const { delivery, buffer, intake, settledPosition } = this.#options;
    const { gaps } = buffer.log;
    const isDamaged = ({ from, to }: Stretch): boolean =>
      gaps.some((gap) => gap.toPosition >= from && gap.fromPosition < to);
    const rewound = new Set<number>();
    const position = settledPosition();
    for (const partition of delivery.journals.partitions()) {
      if (gaps.length > 0 && partition.rewind(isDamaged)) rewound.add(partition.shard);
      partition.settle(position);
    }
    if (rewound.size === 0) return;
    intake.forget(rewound);
    this.restart();
  }

  /** Marks the journals of brokers that have left the mesh as lost. If such a broker returns, its journal is read again. */
  async retireDeparted(): Promise<void> {
    const listed = await this.#discover();
    for (const journal of this.#options.delivery.journals.all) {
      if (journal.state === 'unreachable' && listed?.includes(journal.broker) === false) journal.state = 'lost';
    }
  }

  #flush(): Promise<unknown> {
    return Promise.all([this.#options.buffer.sync(), this.#options.flushDeferred?.()]);
  }

  async #discover(): Promise<string[] | undefined> {
    const result = await this.#options.client.request({ type: 'origins' }, TIMEOUT_MS, this.#stopped.signal);
    const ids = result.type === 'origins' ? result.origins.map(({ id }) => id) : undefined;
    for (const id of ids ?? []) this.#read(id);
    return ids;
  }

  #read(origin: string): void {
    if (this.#readers.has(origin) || this.#options.removed?.includes(origin)) return;
    this.#run(origin, new OriginReader(origin, this.#readerOptions()));
  }

  #readCopies(): void {
    for (const journal of this.#options.delivery.journals.all) {
      if (!journal.hasCopies || journal.state === 'up' || this.#readers.has(journalId(journal))) continue;
      this.#run(journalId(journal), new CopyReader(journal, this.#readerOptions()));
    }
  }

  /** A holder lists its copies until they are committed, which also reaches a gateway that never saw their journals. */
  #noteCopies(copies: NonNullable<FeedState['copies']>): void {
    const { journals } = this.#options.delivery;
    for (const { broker, epoch, isEnded } of copies) {
      const journal = isEnded
        ? journals.find(broker, epoch)
        : (journals.current(broker) ?? journals.open(broker, epoch));
      if (journal?.epoch !== epoch) continue;
      if (journal.state !== 'up') journal.hasCopies = true;
      // The broker carries on in the same epoch, so the holder of its earlier copy needs only the cursors.
      else if (isEnded) void new CopyReader(journal, this.#readerOptions()).refresh(this.#stopped.signal);
    }
    this.#readCopies();
  }

  #run(key: string, reader: OriginReader): void {
    this.#readers.set(key, reader);
    const running = reader.run(this.#stopped.signal).then(() => {
      this.#readers.delete(key);
      this.#running.delete(running);
    });
    this.#running.add(running);
  }

  #readerOptions(): FeedConsumerOptions & OriginReaderOptions {
    const onInherited = (messages: number): void => {
      this.takeovers.readings += messages;
      this.takeovers.lastMs = Math.round(this.#options.clock.monotonicMs() - this.#gainedMs);
    };
    const onCopies: OriginReaderOptions['onCopies'] = (copies) => this.#noteCopies(copies);
    return { ...this.#options, hasSettings: this.#hasSettings, onInherited, onCopies, onBatch: () => this.#wake() };
  }

  /** Commits cursors in a loop, and polls for changes that are not pushed: new brokers, lost commits, other gateways' cursors. */
  async #runRounds(): Promise<void> {
    const { clock, client, live } = this.#options;
    const { signal } = this.#stopped;
    const firstMs = clock.monotonicMs();
    let [discoveredMs, refreshedMs] = [firstMs, firstMs];
    while (!signal.aborted) {
      const startMs = clock.monotonicMs();
      this.#readCopies();
      this.#commitIfDue(startMs);
      if (live?.isBlocked() && live.hasRules()) for (const reader of this.#readers.values()) reader.readAhead();
      const pauseMs = (clock.monotonicMs() - startMs) / COMMIT.costShare;
      const discoveryMs = startMs - firstMs < DISCOVERY.eagerMs ? DISCOVERY.eagerIntervalMs : DISCOVERY.intervalMs;
      if (startMs - refreshedMs >= REFRESH_INTERVAL_MS) {
        refreshedMs = startMs;
        void this.refresh({ syncs: false });
      } else if (client.localOrigin === undefined && startMs - discoveredMs >= discoveryMs) {
        discoveredMs = startMs;
        void this.#discover();
      }
      if (this.#isIdle && !signal.aborted) await new Promise<void>((resolve) => (this.#wake = resolve));
      // A site's only gateway waits twice as long after a round without a commit, since no other gateway will resume from its cursors.
      const intervalMsMin =
        COMMIT.intervalMsMin * (this.#options.isOnlyGateway && this.#lastCommit.atMs !== startMs ? 2 : 1);
      await delay(clock, Math.min(COMMIT.intervalMsMax, Math.max(intervalMsMin, pauseMs)), signal, 'coarse');
    }
  }

  /** True if no polling is needed: everything is committed, and the only broker is in this process and pushes its changes. */
  get #isIdle(): boolean {
    const { client, delivery, isOnlyGateway } = this.#options;
    const journal = delivery.journals.current(client.localOrigin ?? '');
    if (!isOnlyGateway || this.#readers.size > 1 || journal?.state !== 'up') return false;
    return delivery.journals.partitions().every(({ offset, settledOffset }) => offset <= settledOffset);
  }

  #commitIfDue(nowMs: number): void {
    const { settledPosition, beforeCommit } = this.#options;
    const position = settledPosition();
    const isRecent = position === this.#lastCommit.position && nowMs - this.#lastCommit.atMs < UNCHANGED_COMMIT_MS;
    if (isRecent && !this.#isIdle) beforeCommit();
    else {
      this.#lastCommit = { position, atMs: nowMs };
      void this.#commit();
    }
  }

  async #commit(): Promise<void> {
    const { client, delivery, beforeCommit } = this.#options;
    this.settle();
    // Takes the cursors before `beforeCommit` sends sequence numbers to the standby gateway. Cursors taken afterwards could have advanced,
    // and would commit messages whose sequence numbers the standby has not been sent.
    const commits = [];
    for (const { broker, epoch, lineage, state, partitions } of delivery.journals.all) {
      const cursors = state === 'up' ? partitions.map((each) => each.takeCommit()).filter((each) => !!each) : [];
      if (cursors.length > 0) commits.push({ origin: broker, epoch, lineage: tipOf(lineage), cursors });
    }
    await beforeCommit();
    for (const commit of commits) client.send({ type: 'commit', ...commit, mayDefer: true });
  }
}
