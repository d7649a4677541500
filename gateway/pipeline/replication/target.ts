import type { Random } from '../../../core/random/index.ts';
import { type Clock, delay } from '../../../core/time/index.ts';
import type { TimeSeriesStore, Volatility } from '../../outputs/index.ts';
import { SeriesTable, type Shape } from '../../series/index.ts';
import { decodeSlice, type Readable, type RecordBuffer, recordsOf, type Slice, type Span } from '../buffer/index.ts';
import { Circuit, type Fault } from './circuit.ts';
import { Coverage, type CoverageSnapshot } from './coverage.ts';
import type { Owners } from './owners.ts';
import { Pacer } from './pacer.ts';
import { ReplayWindow } from './replay-window.ts';
import { type Selection, type SliceResult, writeSlice } from './write-slice.ts';

/** What holds for each store that the buffer is copied to. */
export interface QueueOptions {
  buffer: RecordBuffer;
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
  slice: Slice;
  /** Of the readings that the store is to have. */
  indexes: number[];
  /** What the store refused for good, and why, by position. */
  rejected: ReadonlyMap<number, string>;
  /** How long ago the store acknowledged it, if it then waited in the replay window. */
  heldMs?: number;
}

/** The store's response to a write; `generation` only if it may still lose it. */
interface Acknowledged extends SliceResult {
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

/** The store is to have the records of which `place` is an owner; the others are skipped. */
interface Share {
  owners: Owners;
  place: number;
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
/** Beyond this many bytes that wait for the live lane of a healthy store, the feed pauses. */
const WAITING_BYTES_MAX = 1024 * 1024;
/** Decoding more at once would block the event loop for too long. */
const DISK_READ_BYTES_MAX = 128 * 1024;
/** Devices in the table of a backlog, beyond which it starts empty again. */
const DISK_DEVICES_MAX = 20_000;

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
  readonly #share: Share;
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
  /** When the live lane last woke up or began a write. */
  #activeMs = Number.NEGATIVE_INFINITY;
  #eased: PromiseWithResolvers<void> | undefined;
  /** For readings from disk, whose devices may be gone from the gateway's own table. */
  #diskTable: SeriesTable | undefined;
  #holeOpened: (() => void) | undefined;
  #running: Promise<unknown> | undefined;

  constructor(
    store: TimeSeriesStore,
    start: CoverageSnapshot,
    options: QueueOptions,
    events: TargetEvents,
    share: Share,
  ) {
    const { clock, random, backoffMsMin, backoffMsMax, backfillLatencyMsMax } = options;
    this.store = store;
    this.#options = options;
    this.#events = events;
    this.#share = share;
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

  /** Defined while too much waits for a store that is responding. `leftMs`: until it counts as stalled. */
  congestion(): { eased: Promise<void>; leftMs: number } | undefined {
    const { buffer, clock, liveLateMsMax } = this.#options;
    const leftMs = this.#activeMs + liveLateMsMax / 2 - clock.monotonicMs();
    if (!this.isUp || leftMs <= 0 || buffer.recent.bytesFrom(this.#livePosition) < WAITING_BYTES_MAX) return undefined;
    this.#eased ??= Promise.withResolvers();
    return { eased: this.#eased.promise, leftMs };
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
    const { buffer, clock, lingerMs, batchBytesMax } = this.#options;
    const { signal } = this.#stopping;
    let isMoreThere = false;
    while (!signal.aborted) {
      await buffer.waitBeyond(this.#livePosition, signal);
      this.#activeMs = clock.monotonicMs();
      const isFilled = isMoreThere || buffer.recent.bytesFrom(this.#livePosition) >= batchBytesMax / 2;
      if (!isFilled) await delay(clock, lingerMs, signal);
      while (this.#isWindowFull) await delay(clock, FLUSH_CHECK_MS, signal);
      if (signal.aborted) return;
      const { end } = buffer;
      const slice = await this.#read({ from: this.#livePosition, to: end });
      if (slice === undefined) return;
      isMoreThere = slice.span.to < end;
      if (this.#leavesOut(slice.span, end)) continue;
      this.#livePosition = slice.span.to;
      this.#claimed.add(slice.span);
      this.#activeMs = clock.monotonicMs();
      this.#eased?.resolve();
      this.#eased = undefined;
      await this.#write(slice);
    }
  }

  /**
   * Whether what was read is left to the second lane, because there was much more of it up to `end` and the lane has not caught up for a while. Neither
   * alone is a reason: what is left out waits for the whole backlog, and after a moment's standstill it is sooner there by itself.
   */
  #leavesOut(span: Span, end: number): boolean {
    const { buffer, clock, liveLateMsMax } = this.#options;
    const nowMs = clock.monotonicMs();
    if (span.to >= end) this.#caughtUpMs = nowMs;
    const isFarBehind = end - span.to > BEHIND_BATCHES_MAX * (span.to - span.from);
    const isLate = nowMs - this.#caughtUpMs > liveLateMsMax / 2;
    if (!isFarBehind || !isLate || this.coverage.holes >= HOLES_MAX) return false;
    this.#livePosition = buffer.end;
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
      const slice = await this.#read(hole, this.#diskReadBytes);
      if (slice === undefined) break;
      this.#claimed.add(slice.span);
      await delay(clock, this.#pacer.take(slice.batch.count + slice.others.length, clock.monotonicMs()), signal);
      if (writes.size >= BACKFILL_WRITES_MAX) await Promise.race(writes);
      const write = this.#writePaced(slice).finally(() => writes.delete(write));
      writes.add(write);
    }
    await Promise.all(writes);
  }

  get #diskReadBytes(): number {
    return Math.min(this.#options.batchBytesMax, DISK_READ_BYTES_MAX);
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
        for await (const part of this.#reread(span, rejected)) await this.#cover({ ...part, heldMs });
      }
      for (const { span, rejected } of lost) {
        for await (const part of this.#reread(span, rejected)) await this.#write(part.slice, part.rejected);
      }
    }
  }

  /** A span of the replay window in batches, without what was given up meanwhile. */
  async *#reread({ from, to }: Span, refusals: ReadonlyMap<number, string>): AsyncGenerator<Copied> {
    let position = from;
    while (Math.max(position, this.coverage.floor) < to && !this.#stopping.signal.aborted) {
      const slice = await this.#read({ from: Math.max(position, this.coverage.floor), to });
      if (slice === undefined) return;
      const rejected = new Map([...refusals].filter(([at]) => slice.span.from <= at && at < slice.span.to));
      yield { slice, indexes: this.#ownOf(slice).indexes, rejected };
      position = slice.span.to;
    }
  }

  async #writePaced(slice: Slice): Promise<void> {
    const { buffer, clock, liveLateMsMax } = this.#options;
    const startMs = clock.monotonicMs();
    await this.#write(slice);
    const endMs = clock.monotonicMs();
    // When nothing comes, nothing is late.
    const isLiveWaiting = buffer.end > this.#livePosition;
    this.#pacer.note(endMs - startMs, isLiveWaiting && endMs - this.#caughtUpMs > liveLateMsMax / 2);
  }

  /** The first records of a span; undefined when it was stopped before the disk gave them. */
  async #read(span: Span, bytesMax = this.#options.batchBytesMax): Promise<Slice | undefined> {
    const { buffer } = this.#options;
    return buffer.recent.read(span, bytesMax) ?? this.#disk.run(() => this.#readDisk(span), this.#stopping.signal);
  }

  async #readDisk({ from, to }: Span): Promise<Slice> {
    const { buffer } = this.#options;
    if (buffer.log.durablePosition <= from) await buffer.sync();
    if (buffer.log.durablePosition <= from && buffer.fault !== undefined) throw buffer.fault;
    const end = Math.min(to, buffer.log.durablePosition);
    const found = await buffer.log.read(from, this.#diskReadBytes);
    const records = found.filter(({ position }) => position < end);
    // Nothing readable up to the end means that all of it was damaged or dropped: there is nothing to wait for.
    const isAll = records.length < found.length || records.length === 0;
    if (this.#diskTable === undefined || this.#diskTable.size > DISK_DEVICES_MAX) this.#diskTable = new SeriesTable();
    return decodeSlice({ from, to: isAll ? end : (records.at(-1)?.position ?? 0) + 1 }, records, this.#diskTable);
  }

  #ownOf({ batch, others }: Slice): Selection {
    const { owners, place } = this.#share;
    const indexes: number[] = [];
    for (let index = 0; index < batch.count; index++) {
      if (owners.ofDevice((batch.shapes[index] as Shape).device).includes(place)) indexes.push(index);
    }
    const own = others.filter(({ record }) => record.type !== 'unreadable' && owners.of(record).includes(place));
    return { indexes, others: own };
  }

  /** One attempt, without what was given up since the one before. */
  async #try(slice: Slice, selection: Selection): Promise<Acknowledged> {
    const { signal } = this.#stopping;
    const { floor } = this.coverage;
    const wanted = floor > slice.span.from ? narrowed(slice, selection, (position) => position >= floor) : selection;
    if (sizeOf(wanted) === 0) {
      // Whoever asks for all whether the store is back still has to find out.
      await this.store.ping(signal);
      return { rejected: NOTHING_REJECTED };
    }
    const before = await this.store.volatility?.current(signal);
    return { ...(await writeSlice(this.store, slice, wanted, signal)), generation: before?.generation };
  }

  /** `refusedBefore`: given for a slice that is resent, and what the store refused of it the first time. */
  async #write(slice: Slice, refusedBefore?: ReadonlyMap<number, string>): Promise<void> {
    const own = this.#ownOf(slice);
    const wanted = refusedBefore ? narrowed(slice, own, (position) => !refusedBefore.has(position)) : own;
    const answer: Acknowledged | undefined =
      sizeOf(wanted) === 0
        ? { rejected: NOTHING_REJECTED }
        : await this.#circuit.run(() => this.#try(slice, wanted), this.#stopping.signal);
    if (answer === undefined) return;
    const { generation, textsOmitted = 0 } = answer;
    const rejected = new Map([...(refusedBefore ?? []), ...answer.rejected]);
    this.counters.batches++;
    if (refusedBefore === undefined) this.counters.textsOmitted += textsOmitted;
    else this.counters.resent += sizeOf(wanted);
    if (generation === undefined) await this.#cover({ slice, indexes: own.indexes, rejected });
    else this.window.add({ span: slice.span, rejected, generation, acknowledgedMs: this.#options.clock.monotonicMs() });
  }

  async #cover(copied: Copied): Promise<void> {
    const { slice, indexes, rejected } = copied;
    if (rejected.size > 0) {
      const refused = narrowed(slice, { indexes, others: slice.others }, (position) => rejected.has(position));
      await this.#events.keepRejected(
        recordsOf(slice, refused.indexes, refused.others).map(({ position, record }) => ({
          record: record as Readable,
          reason: rejected.get(position) as string,
        })),
      );
    }
    this.counters.rejected += rejected.size;
    // The coverage and the counts change in one turn, since they are saved together and must agree.
    this.coverage.add(slice.span);
    if (this.coverage.floor >= this.#options.buffer.end) this.#diskTable = undefined;
    this.#events.onCopied(copied);
  }
}

function narrowed({ positions }: Slice, all: Selection, keeps: (position: number) => boolean): Selection {
  return {
    indexes: all.indexes.filter((index) => keeps(positions[index] as number)),
    others: all.others.filter(({ position }) => keeps(position)),
  };
}

function sizeOf({ indexes, others }: Selection): number {
  return indexes.length + others.length;
}
