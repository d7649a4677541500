import type { Point } from '../../../core/protocol/index.ts';
import type { Random } from '../../../core/random/index.ts';
import { type Clock, delay } from '../../../core/time/index.ts';
import type { DurableLog } from '../../../core/wal/index.ts';
import type { TimeSeriesStore, Volatility } from '../../outputs/index.ts';
import {
  type BufferRecord,
  decodeRecord,
  type LocatedRecord,
  type Readable,
  type RecentRecords,
  recordPoint,
} from '../buffer/index.ts';
import { Circuit, type Fault } from './circuit.ts';
import { Coverage, type CoverageSnapshot, type Span } from './coverage.ts';
import { Pacer } from './pacer.ts';
import { ReplayWindow } from './replay-window.ts';

/** What holds for each store that the buffer is copied to. */
export interface QueueOptions {
  log: DurableLog;
  /** What need not be read from it. */
  recent?: RecentRecords | undefined;
  clock: Clock;
  random: Random;
  batchBytesMax: number;
  /** How long live records are gathered before a write. */
  lingerMs: number;
  backoffMsMin: number;
  backoffMsMax: number;
  /** Live records that are later than half of this slow down what is made up for beside them. */
  liveLateMsMax: number;
  /** Of the backlog, records a second. */
  backfillRateMin: number;
  backfillRateMax: number;
  /** A write of the backlog that takes longer slows it down, ms. */
  backfillLatencyMsMax: number;
  /** Writes pause while a store has not flushed this many records. Default: no limit. */
  replayRecordsMax?: number;
}

/** What one write brought to the store; all of it has an end there now. */
export interface Copied {
  span: Span;
  records: readonly LocatedRecord[];
  /** What the store refused for good, and why, by position. */
  rejected: ReadonlyMap<number, string>;
  /** How long ago the store acknowledged it, if it then waited in the replay window. */
  heldMs?: number;
}

type Batch = Pick<Copied, 'span' | 'records'>;

/** The store's response to a write; `generation` only if it may still lose it. */
interface Acknowledged {
  rejected: ReadonlyMap<number, string>;
  textsOmitted?: number | undefined;
  generation?: number | undefined;
}

/** A record that a store refuses for good. */
export interface RejectedRecord {
  record: Readable;
  reason: string;
}

export interface TargetEvents {
  /** Before the coverage grows: nothing that was refused is forgotten in a crash. */
  keepRejected: (rejected: readonly RejectedRecord[]) => Promise<void>;
  /** In the turn in which the coverage grew. */
  onCopied: (copied: Copied) => void;
  onState: (isUp: boolean, error: unknown) => void;
}

const NOTHING_REJECTED: ReadonlyMap<number, string> = new Map();

/** Writes of the backlog that may be under way: one is decoded while the other is written. */
const BACKFILL_WRITES_MAX = 2;
/** So many batches behind it, and the live lane does not try to catch up by itself. */
const BEHIND_BATCHES_MAX = 12;
/** Spans left out beyond which the live lane does not leave out another. */
const HOLES_MAX = 64;
/** How often a store with unflushed writes is checked for a restart. */
const FLUSH_CHECK_MS = 2_000;

/**
 * Copies the buffer to one store, on two lanes. The live lane follows the end of the log. When it has fallen behind for too long it leaves out
 * what waits and goes on at the end, and the second lane makes up for the holes, oldest first, as quickly as the store bears it.
 *
 * What a store acknowledges before it is durable waits in the replay window, and is covered only once it has been flushed. Until
 * then neither the checkpoint nor the brokers' cursors pass it, so a restarted gateway or a shard's next owner writes it again.
 */
export class Target {
  readonly coverage: Coverage;
  readonly store: TimeSeriesStore;
  readonly counters = { batches: 0, rejected: 0, missed: 0, resent: 0, textsOmitted: 0 };
  readonly window = new ReplayWindow();
  readonly #options: QueueOptions;
  readonly #events: TargetEvents;
  readonly #wants: (record: BufferRecord) => boolean;
  readonly #circuit: Circuit;
  /** A disk that cannot be read says nothing of the store. */
  readonly #disk: Circuit;
  readonly #pacer: Pacer;
  readonly #stopping = new AbortController();
  /** Of the coverage, and what is being written. */
  readonly #claimed: Coverage;
  /** Where the live lane goes on. */
  #livePosition: number;
  /** When the live lane last had all that there was; before it has, there may be any backlog. */
  #caughtUpMs = Number.NEGATIVE_INFINITY;
  #holeOpened: (() => void) | undefined;
  #running: Promise<unknown> | undefined;

  /** `wants`: which records the store is to have; the others are passed over. */
  constructor(
    store: TimeSeriesStore,
    start: CoverageSnapshot,
    options: QueueOptions,
    events: TargetEvents,
    wants: (record: BufferRecord) => boolean,
  ) {
    const { clock, random, backoffMsMin, backoffMsMax, backfillLatencyMsMax } = options;
    this.store = store;
    this.#options = options;
    this.#events = events;
    this.#wants = wants;
    this.coverage = new Coverage(start);
    this.#claimed = new Coverage(start);
    this.#livePosition = this.coverage.end;
    const backoff = { clock, random, backoffMsMin, backoffMsMax, onState: events.onState };
    this.#circuit = new Circuit(backoff);
    this.#disk = new Circuit(backoff);
    this.#pacer = new Pacer({
      ratePerSecondMin: options.backfillRateMin,
      ratePerSecondMax: options.backfillRateMax,
      latencyMsMax: backfillLatencyMsMax,
    });
  }

  get isUp(): boolean {
    return this.#circuit.isUp && this.#disk.isUp;
  }

  get fault(): Fault | undefined {
    return this.#circuit.fault ?? this.#disk.fault;
  }

  get retries(): number {
    return this.#circuit.retries;
  }

  start(): void {
    const { volatility } = this.store;
    this.#running ??= Promise.all([this.#followLive(), this.#makeUp(), volatility && this.#followFlushes(volatility)]);
  }

  /** Ends after the writes under way, or cuts them off: the same points are written again at the next start. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#holeOpened?.();
    await this.#running;
  }

  /** What is below is not kept for this store any longer; says how many records it will lack. */
  giveUpBelow(position: number): number {
    const missed = this.coverage.missingBelow(position);
    this.counters.missed += missed;
    const span = { from: 0, to: position };
    this.coverage.add(span);
    this.#claimed.add(span);
    this.#livePosition = Math.max(this.#livePosition, position);
    return missed;
  }

  async #followLive(): Promise<void> {
    const { log, clock, lingerMs } = this.#options;
    const { signal } = this.#stopping;
    let isMoreThere = false;
    while (!signal.aborted) {
      await log.waitBeyond(this.#livePosition, signal);
      if (!isMoreThere) await delay(clock, lingerMs, signal);
      while (this.#isWindowFull) await delay(clock, FLUSH_CHECK_MS, signal);
      if (signal.aborted) return;
      const end = log.durablePosition;
      const batch = await this.#read({ from: this.#livePosition, to: end });
      if (batch === undefined) return;
      isMoreThere = batch.span.to < end;
      if (this.#leavesOut(batch.span, end)) continue;
      this.#livePosition = batch.span.to;
      this.#claimed.add(batch.span);
      await this.#write(batch);
    }
  }

  /**
   * Whether what was read is left to the second lane, because there was much more of it up to `end` and the lane has not caught up for a while. Neither
   * alone is a reason: what is left out waits for the whole backlog, and after a moment's standstill it is sooner there by itself.
   */
  #leavesOut(span: Span, end: number): boolean {
    const { log, clock, liveLateMsMax } = this.#options;
    const nowMs = clock.monotonicMs();
    if (span.to >= end) this.#caughtUpMs = nowMs;
    const isFarBehind = end - span.to > BEHIND_BATCHES_MAX * (span.to - span.from);
    const isLate = nowMs - this.#caughtUpMs > liveLateMsMax / 2;
    if (!isFarBehind || !isLate || this.coverage.holes >= HOLES_MAX) return false;
    this.#livePosition = log.durablePosition;
    this.#caughtUpMs = nowMs;
    this.#holeOpened?.();
    return true;
  }

  async #makeUp(): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#stopping;
    const writes = new Set<Promise<void>>();
    while (!signal.aborted) {
      while (this.#isWindowFull) await delay(clock, FLUSH_CHECK_MS, signal);
      if (signal.aborted) break;
      const hole = this.#claimed.firstHole(this.#livePosition);
      if (hole === undefined) {
        await new Promise<void>((resolve) => (this.#holeOpened = resolve));
        continue;
      }
      const batch = await this.#read(hole);
      if (batch === undefined) break;
      this.#claimed.add(batch.span);
      await delay(clock, this.#pacer.take(batch.records.length, clock.monotonicMs()), signal);
      if (writes.size >= BACKFILL_WRITES_MAX) await Promise.race(writes);
      const write = this.#writePaced(batch).finally(() => writes.delete(write));
      writes.add(write);
    }
    await Promise.all(writes);
  }

  get #isWindowFull(): boolean {
    const { replayRecordsMax = Number.POSITIVE_INFINITY } = this.#options;
    return this.window.records >= replayRecordsMax && !this.#stopping.signal.aborted;
  }

  /** Covers what the store has flushed, and writes again what a restart may have lost. */
  async #followFlushes(volatility: Volatility): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      await delay(clock, FLUSH_CHECK_MS, signal);
      if (this.window.records === 0) continue;
      const checkedMs = clock.monotonicMs();
      // The writes report an outage; here it only postpones the decision.
      const state = await volatility.check(signal).catch(() => undefined);
      if (state === undefined) continue;
      const { flushed, lost } = this.window.take(state, checkedMs);
      for (const { span, rejected, acknowledgedMs } of flushed) {
        const heldMs = clock.monotonicMs() - acknowledgedMs;
        for await (const batch of this.#reread(span, rejected)) await this.#cover({ ...batch, heldMs });
      }
      for (const { span, rejected } of lost) {
        for await (const batch of this.#reread(span, rejected)) await this.#write(batch, batch.rejected);
      }
    }
  }

  /** A span of the replay window in batches, without what was given up meanwhile. */
  async *#reread({ from, to }: Span, refusals: ReadonlyMap<number, string>): AsyncGenerator<Copied> {
    let position = from;
    while (Math.max(position, this.coverage.floor) < to && !this.#stopping.signal.aborted) {
      const batch = await this.#read({ from: Math.max(position, this.coverage.floor), to });
      if (batch === undefined) return;
      const rejected = new Map<number, string>();
      for (const { position: at } of batch.records) if (refusals.has(at)) rejected.set(at, refusals.get(at) as string);
      yield { ...batch, rejected };
      position = batch.span.to;
    }
  }

  async #writePaced(batch: { span: Span; records: LocatedRecord[] }): Promise<void> {
    const { clock, liveLateMsMax } = this.#options;
    const startMs = clock.monotonicMs();
    await this.#write(batch);
    const endMs = clock.monotonicMs();
    // When nothing comes, nothing is late.
    const isLiveWaiting = this.#options.log.durablePosition > this.#livePosition;
    this.#pacer.note(endMs - startMs, isLiveWaiting && endMs - this.#caughtUpMs > liveLateMsMax / 2);
  }

  /** The first records of a span; undefined when it was stopped before the disk gave them. */
  async #read(span: Span): Promise<{ span: Span; records: LocatedRecord[] } | undefined> {
    const { recent, batchBytesMax } = this.#options;
    const found = recent?.read(span.from, batchBytesMax) ?? (await this.#readDisk(span.from));
    if (found === undefined) return undefined;
    const records = found.filter(({ position }) => position < span.to);
    // Nothing readable up to the end means that all of it was damaged or dropped: there is nothing to wait for.
    const isAll = records.length < found.length || records.length === 0;
    const to = isAll ? span.to : (records.at(-1)?.position ?? 0) + 1;
    return { span: { from: span.from, to }, records };
  }

  async #readDisk(fromPosition: number): Promise<LocatedRecord[] | undefined> {
    const { log, batchBytesMax } = this.#options;
    const found = await this.#disk.run(() => log.read(fromPosition, batchBytesMax), this.#stopping.signal);
    return found?.map(({ position, payload }) => ({ position, record: decodeRecord(payload) }));
  }

  /** One attempt, without what was given up since the one before; */
  async #try(points: readonly { position: number; point: Point }[]): Promise<Acknowledged> {
    const wanted = points.filter(({ position }) => !this.coverage.has(position));
    if (wanted.length === 0) {
      // Whoever asks for all whether the store is back still has to find out.
      await this.store.ping(this.#stopping.signal);
      return { rejected: NOTHING_REJECTED };
    }
    const before = await this.store.volatility?.current(this.#stopping.signal);
    const { rejected, textsOmitted } = await this.store.write(
      wanted.map(({ point }) => point),
      this.#stopping.signal,
    );
    return {
      rejected: new Map(rejected.map(({ index, reason }) => [wanted[index]?.position as number, reason])),
      textsOmitted,
      generation: before?.generation,
    };
  }

  /** `refusedBefore`: given for a batch that is resent, and what the store refused of it the first time. */
  async #write({ span, records }: Batch, refusedBefore?: ReadonlyMap<number, string>): Promise<void> {
    const points = records.flatMap(({ position, record }) => {
      const isSkipped = record.type === 'unreadable' || !this.#wants(record) || refusedBefore?.has(position);
      return isSkipped ? [] : [{ position, point: recordPoint(record) }];
    });
    const { signal } = this.#stopping;
    const answer: Acknowledged | undefined =
      points.length === 0 ? { rejected: NOTHING_REJECTED } : await this.#circuit.run(() => this.#try(points), signal);
    if (answer === undefined) return;
    const { generation, textsOmitted = 0 } = answer;
    const rejected = new Map([...(refusedBefore ?? []), ...answer.rejected]);
    this.counters.batches++;
    if (refusedBefore === undefined) this.counters.textsOmitted += textsOmitted;
    else this.counters.resent += points.length;
    if (generation === undefined) await this.#cover({ span, records, rejected });
    else this.window.add({ span, rejected, generation, acknowledgedMs: this.#options.clock.monotonicMs() });
  }

  async #cover(copied: Copied): Promise<void> {
    const { span, records, rejected } = copied;
    if (rejected.size > 0) {
      await this.#events.keepRejected(
        records.flatMap(({ position, record }) => {
          const reason = rejected.get(position);
          return reason === undefined || record.type === 'unreadable' ? [] : [{ record, reason }];
        }),
      );
    }
    this.counters.rejected += rejected.size;
    // The coverage and the counts change in one turn, since they are saved together and must agree.
    this.coverage.add(span);
    this.#events.onCopied(copied);
  }
}
