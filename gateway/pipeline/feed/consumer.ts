import { setMaxListeners } from 'node:events';
import { delay, repeat, type Timer, waitAtMost } from '../../../core/time/index.ts';
import type { DurableLog } from '../../../core/wal/index.ts';
import type { Stretch } from '../accounting/index.ts';
import { OriginReader, type OriginReaderOptions } from './origin-reader.ts';

export interface FeedConsumerOptions extends Omit<OriginReaderOptions, 'onInherited'> {
  buffer: Pick<DurableLog, 'durablePosition' | 'gaps'>;
  /** Every buffer record below this position is settled in the store. */
  settledPosition: () => number;
  /** Sends the standby the sequence numbers that a commit covers, since it will not read their messages. */
  beforeCommit: () => void;
  /** Brokers that are gone for good. */
  removed?: readonly string[] | undefined;
}

/** Links come up in the first seconds of a mesh; later, new brokers are rare. */
const DISCOVERY = { intervalMs: 1_000, eagerRounds: 30, laterEvery: 3 };
const REFRESH_INTERVAL_MS = 10_000;
const TIMEOUT_MS = 5_000;
/** How long a status request waits for the brokers. */
const REFRESH_WAIT_MS = 500;
/** With many devices commits slow down, so that they take at most `costShare` of the time. */
const COMMIT = { intervalMsMin: 500, intervalMsMax: 5_000, costShare: 0.02 };

/** Consumes the feeds of all brokers, and commits a cursor once the store has everything below it. */
export class FeedConsumer {
  /** Messages that waited in shards taken over since startup, and the time from the last takeover to its first fetch. */
  readonly takeovers = { readings: 0, lastMs: 0 };
  readonly #options: FeedConsumerOptions;
  readonly #readers = new Map<string, OriginReader>();
  readonly #running: Promise<void>[] = [];
  readonly #timers: Timer[] = [];
  readonly #stopped = new AbortController();
  #gainedMs = 0;

  constructor(options: FeedConsumerOptions) {
    this.#options = options;
    setMaxListeners(0, this.#stopped.signal);
  }

  start(): void {
    const { clock, delivery, removed = [] } = this.#options;
    for (const journal of removed.flatMap((broker) => delivery.journals.current(broker) ?? [])) {
      delivery.noteJournalLost(journal, Math.round(clock.wallMs()));
    }
    for (const { broker, state } of delivery.journals.all) if (state !== 'lost') this.#read(broker);
    this.#running.push(this.#commitRegularly());
    let round = 0;
    this.#timers.push(
      repeat(clock, DISCOVERY.intervalMs, async () => {
        if (++round < DISCOVERY.eagerRounds || round % DISCOVERY.laterEvery === 0) await this.#discover();
      }),
      repeat(clock, REFRESH_INTERVAL_MS, () => this.refresh()),
    );
  }

  /** Call before the connection closes. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    for (const timer of this.#timers) timer.cancel();
    this.restart();
    await Promise.all(this.#running);
    this.#commit();
  }

  /** Call after a reconnect or a change of the owned shards. */
  restart(gained: readonly number[] = []): void {
    if (gained.length > 0) this.#gainedMs = this.#options.clock.monotonicMs();
    for (const reader of this.#readers.values()) reader.interrupt(gained);
    void this.#discover();
  }

  /** Brings the counts up to date, as far as the brokers answer promptly. */
  async refresh(): Promise<void> {
    const { signal } = this.#stopped;
    const refreshed = this.#discover().then(() =>
      Promise.all([...this.#readers.values()].map((each) => each.refresh(signal))),
    );
    await waitAtMost(this.#options.clock, REFRESH_WAIT_MS, refreshed);
    this.settle();
  }

  /** Advances the cursors to the store's position. Records that the buffer lost are fetched again. */
  settle(): void {
    const { delivery, buffer, intake, settledPosition } = this.#options;
    const { gaps } = buffer;
    const isDamaged = ({ from, to }: Stretch): boolean =>
      gaps.some((gap) => gap.toPosition >= from && gap.fromPosition < to);
    const rewound = new Set<number>();
    const position = settledPosition();
    for (const partition of delivery.journals.partitions()) {
      if (partition.rewind(isDamaged)) rewound.add(partition.shard);
      partition.settle(position);
    }
    if (rewound.size === 0) return;
    intake.forget(rewound);
    this.restart();
  }

  /** Writes off the journals of brokers that have left the mesh. One that returns is read again. */
  async retireDeparted(): Promise<void> {
    const listed = await this.#discover();
    for (const journal of this.#options.delivery.journals.all) {
      if (journal.state === 'unreachable' && listed?.includes(journal.broker) === false) journal.state = 'lost';
    }
  }

  async #discover(): Promise<string[] | undefined> {
    const result = await this.#options.client.request({ type: 'origins' }, TIMEOUT_MS, this.#stopped.signal);
    const ids = result.type === 'origins' ? result.origins.map(({ id }) => id) : undefined;
    for (const id of ids ?? []) this.#read(id);
    return ids;
  }

  #read(origin: string): void {
    if (this.#readers.has(origin) || this.#options.removed?.includes(origin)) return;
    const onInherited = (messages: number): void => {
      this.takeovers.readings += messages;
      this.takeovers.lastMs = Math.round(this.#options.clock.monotonicMs() - this.#gainedMs);
    };
    const reader = new OriginReader(origin, { ...this.#options, onInherited });
    this.#readers.set(origin, reader);
    this.#running.push(reader.run(this.#stopped.signal));
  }

  async #commitRegularly(): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#stopped;
    while (!signal.aborted) {
      const startMs = clock.monotonicMs();
      this.#commit();
      const pauseMs = (clock.monotonicMs() - startMs) / COMMIT.costShare;
      await delay(clock, Math.min(COMMIT.intervalMsMax, Math.max(COMMIT.intervalMsMin, pauseMs)), signal);
    }
  }

  #commit(): void {
    const { client, delivery, beforeCommit } = this.#options;
    this.settle();
    beforeCommit();
    for (const { broker, epoch, state, partitions } of delivery.journals.all) {
      const cursors = state === 'up' ? partitions.flatMap((partition) => partition.takeCommit() ?? []) : [];
      if (cursors.length > 0) client.send({ type: 'commit', origin: broker, epoch, cursors });
    }
  }
}
