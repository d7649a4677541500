import { DEVICES_MAX } from '../../../core/base/process/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import type { TimeSeriesStore, Volatility } from '../../outputs/index.ts';
import { SeriesTable, type Shape } from '../../series/index.ts';
import { decodeSlice, type Readable, type RecordBuffer, recordsOf, type Slice, type Span } from '../buffer/index.ts';
import type { EditFilter } from '../edit-filter.ts';
import { Circuit, type Fault } from './circuit.ts';
import { Coverage, type CoverageSnapshot } from './coverage.ts';
import type { Owners } from './owners.ts';
import { Pacer } from './pacer.ts';
import { ReplayWindow } from './replay-window.ts';
import { type Selection, type SliceResult, writeSlice } from './write-slice.ts';

export interface QueueOptions {
  buffer: RecordBuffer;
  clock: Clock;
  random: Random;
  edits?: EditFilter | undefined;
  batchBytesMax: number;
  lingerMs: number;
  backoffMsMin: number;
  backoffMsMax: number;
  /** Backfill slows down when live writes lag by more than half of this. */
  liveLateMsMax: number;
  /** In records per second. */
  backfillRateMin: number;
  backfillRateMax: number;
  /** A backfill write that takes longer than this reduces the backfill rate. */
  backfillLatencyMsMax: number;
  /** Writes pause while the store has this many acknowledged but unflushed records. Default: no limit. */
  replayRecordsMax?: number;
}

/** The final outcome of one write. */
export interface Copied {
  slice: Slice;
  /** The batch indexes of the readings that this store owns. */
  indexes: number[];
  /** Permanent rejections, by position. */
  rejected: ReadonlyMap<number, string>;
  /** The time between the store's acknowledgement and the confirmation that it has flushed the write. */
  heldMs?: number;
}

/** A write's result. `generation` (see FlushState) is set only if the store may still lose the write in a crash. */
interface Acknowledged extends SliceResult {
  generation?: number | undefined;
}

export interface RejectedRecord {
  record: Readable;
  reason: string;
}

export interface TargetEvents {
  /** Saves rejections as dead letters. It is awaited before the write counts as done, so that a crash cannot lose one. */
  keepRejected: (rejected: readonly RejectedRecord[]) => Promise<void>;
  /** Called in the same event loop turn in which the write is added to `coverage`. */
  onCopied: (copied: Copied) => void;
  onState: (isUp: boolean, error: unknown) => void;
}

/** Selects this store's records: it gets only those for which `owners` lists `place`, the store's index. */
interface Share {
  owners: Owners;
  place: number;
}

const NOTHING_REJECTED: ReadonlyMap<number, string> = new Map();

/** Writes below `bytesMax` are combined into one per interval, since each sync writes a whole page. Queries flush them first. */
const DEFERRAL = { intervalMs: 5_000, bytesMax: 8 * 1024 };
/**
 * A write normally waits `lingerMs` to batch more readings. It skips that wait if readings arrive singly and at least this many times
 * `lingerMs` apart, since another is then unlikely to arrive in time.
 */
const SPARSE_LINGERS = 10;
/** Concurrent backfill writes: one is decoded while the other is sent. */
const BACKFILL_WRITES_MAX = 2;
/** When live writes are this many batches behind, they skip ahead and leave the backlog to the backfill loop. */
const BEHIND_BATCHES_MAX = 12;
/** Live writes stop skipping ahead when this many skipped ranges still await backfill. */
const HOLES_MAX = 64;
/** How often a store with unflushed writes is checked for a restart. */
const FLUSH_CHECK_MS = 2_000;
/** Ingestion from the brokers pauses when this many new bytes are waiting to be written to a healthy store. */
const WAITING_BYTES_MAX = 1024 * 1024;
/** Limit on one read from the buffer's log, since decoding more at once would block the event loop for too long. */
const DISK_READ_BYTES_MAX = 128 * 1024;

/**
 * Copies the buffer to one store with two loops. The live loop follows the end of the log, and skips ahead if it lags for too
 * long. The backfill loop writes the skipped ranges, oldest first, at an adaptive rate.
 *
 * Writes that a store acknowledges before they are durable are tracked in `window` until it has flushed them. Neither the
 * checkpoint nor the brokers' cursors pass them, so a restarted gateway or a shard's next owner writes them again.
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
  /** A separate circuit breaker for buffer reads, so that a disk error does not mark the store as down. */
  readonly #disk: Circuit;
  readonly #pacer: Pacer;
  readonly #stopping = new AbortController();
  /** The buffer positions that are written (`coverage`) or being written. */
  readonly #claimed: Coverage;
  #livePosition: number;
  /** When the live loop last reached the end of the log. */
  #caughtUpMs = Number.NEGATIVE_INFINITY;
  /** When the live loop last woke up or began a write. */
  #activeMs = Number.NEGATIVE_INFINITY;
  #eased: PromiseWithResolvers<void> | undefined;
  /** A separate series table for readings read back from disk, whose devices may have left the gateway's own table. */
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

  /** Defined while a responding store has too large a backlog. `leftMs` is the time until it counts as stalled instead. */
  congestion(): { eased: Promise<void>; leftMs: number } | undefined {
    const { buffer, clock, liveLateMsMax } = this.#options;
    const leftMs = this.#activeMs + liveLateMsMax / 2 - clock.monotonicMs();
    if (!this.isUp || leftMs <= 0 || buffer.recent.bytesFrom(this.#livePosition) < WAITING_BYTES_MAX) return undefined;
    this.#eased ??= Promise.withResolvers();
    return { eased: this.#eased.promise, leftMs };
  }

  start(): void {
    const { volatility } = this.store;
    this.#running ??= Promise.all([
      this.#followLive(),
      this.#backfill(),
      volatility && this.#followFlushes(volatility),
    ]);
  }

  /** Aborts the writes in flight; they are repeated at the next start. */
  async stop(): Promise<void> {
    if (this.store.deferral !== undefined) await this.store.deferral.flush();
    this.#stopping.abort();
    this.store.deferral?.end();
    this.#holeOpened?.();
    await this.#running;
  }

  /** Skips the records below the position, and returns how many the store will lack. */
  dropBelow(position: number): number {
    const missed = this.coverage.missingBelow(position);
    this.counters.missed += missed;
    this.skipBelow(position);
    return missed;
  }

  skipBelow(position: number): void {
    const span = { from: 0, to: position };
    this.coverage.add(span);
    this.#claimed.add(span);
    this.#livePosition = Math.max(this.#livePosition, position);
  }

  async #followLive(): Promise<void> {
    const { buffer, clock, batchBytesMax } = this.#options;
    const { signal } = this.#stopping;
    let isMoreThere = false;
    let wasSingle = false;
    while (!signal.aborted) {
      this.store.deferral?.end();
      const lastMs = this.#activeMs;
      await buffer.waitBeyond(this.#livePosition, signal);
      this.#activeMs = clock.monotonicMs();
      const isFilled = isMoreThere || buffer.recent.bytesFrom(this.#livePosition) >= batchBytesMax / 2;
      if (!isFilled) await this.#linger(this.#activeMs - lastMs, wasSingle);
      while (this.#isWindowFull) await delay(clock, FLUSH_CHECK_MS, signal);
      if (signal.aborted) return;
      const { end } = buffer;
      const slice = await this.#read({ from: this.#livePosition, to: end });
      if (slice === undefined) return;
      isMoreThere = slice.span.to < end;
      wasSingle = slice.batch.count <= 1;
      if (this.#skipsAhead(slice.span, end)) continue;
      this.#livePosition = slice.span.to;
      this.#claimed.add(slice.span);
      this.#activeMs = clock.monotonicMs();
      this.#eased?.resolve();
      this.#eased = undefined;
      await this.#write(slice);
    }
  }

  /** Waits for more records to join a write: `lingerMs`, or longer while the write can be deferred. */
  async #linger(idleMs: number, wasSingle: boolean): Promise<void> {
    const deferMs = DEFERRAL.intervalMs - idleMs;
    const { buffer, clock, lingerMs } = this.#options;
    const { signal } = this.#stopping;
    const isSmall = (): boolean => buffer.recent.bytesFrom(this.#livePosition) < DEFERRAL.bytesMax;
    const deferral = deferMs > lingerMs && isSmall() ? this.store.deferral : undefined;
    const isSparse = wasSingle && idleMs >= SPARSE_LINGERS * lingerMs;
    if (deferral === undefined || signal.aborted) return isSparse ? undefined : delay(clock, lingerMs, signal);
    const ended = new AbortController();
    // Without a reason, abort() builds a DOMException, which is slow.
    const timer = clock.setTimer(deferMs, () => ended.abort('due'));
    void deferral.begin().then(() => ended.abort('flushed'));
    while (!ended.signal.aborted && isSmall()) await buffer.waitBeyond(buffer.end, ended.signal);
    timer.cancel();
  }

  /**
   * Whether to leave the backlog to the backfill loop. The live loop must be both far behind and late, since it recovers from a
   * brief stall faster by itself.
   */
  #skipsAhead(span: Span, end: number): boolean {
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

  async #backfill(): Promise<void> {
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

  /** Marks writes as done once the store has flushed them, and resends those that a store restart may have lost. */
  async #followFlushes(volatility: Volatility): Promise<void> {
    const { clock } = this.#options;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      await delay(clock, FLUSH_CHECK_MS, signal);
      if (this.window.records === 0) continue;
      const checkedMs = clock.monotonicMs();
      // Ignores a failed check: the writes report the outage, and the next check shows whether these records were flushed or
      // lost.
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

  /** Rereads acknowledged but unflushed records from the buffer in batches, skipping those dropped since. */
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
    // Live writes count as late only if records are waiting for them, not when the live loop is idle.
    const isLiveWaiting = buffer.end > this.#livePosition;
    this.#pacer.note(endMs - startMs, isLiveWaiting && endMs - this.#caughtUpMs > liveLateMsMax / 2);
  }

  /** Reads the first records of a span, from the cache or from disk. Undefined if stopped during the disk read. */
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
    // No readable record means that the whole span was damaged or dropped, so skip it.
    const isAll = records.length < found.length || records.length === 0;
    if (this.#diskTable === undefined || this.#diskTable.size > DEVICES_MAX) this.#diskTable = new SeriesTable();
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

  /** One write attempt, without the records dropped since the last one. */
  async #try(slice: Slice, selection: Selection): Promise<Acknowledged> {
    const { signal } = this.#stopping;
    const { floor } = this.coverage;
    const wanted = floor > slice.span.from ? narrowed(slice, selection, (position) => position >= floor) : selection;
    if (sizeOf(wanted) === 0) {
      // Pings instead: all records were dropped, but the circuit breaker needs a real response to consider the store up.
      await this.store.ping(signal);
      return { rejected: NOTHING_REJECTED };
    }
    const before = await this.store.volatility?.current(signal);
    return {
      ...(await writeSlice(this.store, slice, wanted, signal, this.#options.edits)),
      generation: before?.generation,
    };
  }

  /** Writes a slice, retrying until it succeeds. On a resend, `refusedBefore` holds the first attempt's rejections. */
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
    // Updates the written positions and the counts in one event loop turn, since they are checkpointed together and must agree.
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
