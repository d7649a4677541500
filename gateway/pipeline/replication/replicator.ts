import { waitAtMost } from '../../../core/base/time/index.ts';
import type { TimeSeriesStore } from '../../outputs/index.ts';
import type { ReadingBatch, Shape } from '../../series/index.ts';
import type { BufferRecord, Slice } from '../buffer/index.ts';
import type { Fault } from './circuit.ts';
import { Coverage } from './coverage.ts';
import type { RecentLatency } from './latency.ts';
import { everyStore, type Owners } from './owners.ts';
import { type ReplicationProgress, startOf } from './progress.ts';
import { type Copied, type QueueOptions, type RejectedRecord, Target, type TargetEvents } from './target.ts';

/** The write quorum: how many of the stores must have a reading for it to count as stored. */
export type Consistency = 'one' | 'majority' | 'all';

type Fate = 'stored' | 'rejected';

export interface ReplicatorOptions extends QueueOptions {
  /** The first is the primary store. */
  stores: readonly TimeSeriesStore[];
  /** The write quorum, counted among the stores that own a record. */
  consistency: Consistency;
  /** Default: every store holds every record. */
  owners?: Owners | undefined;
  latency: RecentLatency;
  start: ReplicationProgress;
  /** Above this log size, records that only an offline store lacks are dropped. */
  handOffBytesMax: number;
  /**
   * Called for each reading that reaches its write quorum, in the same event loop turn as `position` advances. Not called for the
   * synthetic test devices of `lattice doctor`.
   */
  onSettled: (batch: ReadingBatch, index: number, fate: Fate, position: number) => void;
  /**
   * Called synchronously when a range of the buffer is recorded as written to a store. `indexes` are the readings that the store
   * owns.
   */
  onCopied?: (store: TimeSeriesStore, slice: Slice, indexes: readonly number[]) => void;
  /** Saves permanent rejections; the replicator advances once it resolves. Never rejects. */
  keepRejected: (rejected: readonly RejectedRecord[], store: TimeSeriesStore) => Promise<void>;
  onUnreadable: (bytes: Uint8Array) => void;
  onStoreState: (store: TimeSeriesStore, isUp: boolean, error: unknown) => void;
  /** Called when records are dropped that an offline store still lacks. */
  onMissed: (store: TimeSeriesStore, records: number) => void;
}

export interface TargetStatus {
  name: string;
  isUp: boolean;
  /** Buffered records that the store does not have yet. */
  behind: number;
  rejected: number;
  /** Records that were dropped while the store was down. */
  missed: number;
  fault?: Fault;
  /** For a store that acknowledges before it is durable: unflushed records, and those resent after its restarts. */
  replay?: { records: number; recordsMax?: number | undefined; resent: number };
  /** The number of string values dropped from stored readings because the store cannot hold them. */
  textsOmitted?: number;
  warnings?: string[];
}

/** Limit on the per-store rejections that are remembered while their records await a write quorum. */
const REFUSALS_MAX = 10_000;

/**
 * Copies the buffer to every store, each at its own pace. A record is "settled" once a write quorum of stores has accepted or
 * rejected it. Retries are idempotent, since a point is keyed by series and timestamp; permanent rejections become dead letters.
 */
export class Replicator {
  readonly #options: ReplicatorOptions;
  readonly #targets: readonly Target[];
  readonly #settled: Coverage;
  readonly #storesNeeded: number;
  readonly #owners: Owners;
  /** By position: how many stores have rejected the record. */
  readonly #refusals = new Map<number, number>();

  constructor(options: ReplicatorOptions) {
    this.#options = options;
    const { stores, consistency, start } = options;
    const owners = options.owners ?? everyStore(stores.length);
    this.#owners = owners;
    this.#storesNeeded = storesNeeded(consistency, owners.copies);
    this.#settled = new Coverage(start.settled);
    const names = stores.map(({ name }) => name);
    const starts = startOf(start, names, this.#storesNeeded);
    this.#targets = stores.map((store, at) => {
      const events: TargetEvents = {
        keepRejected: (rejected) => options.keepRejected(rejected, store),
        onCopied: (copied) => {
          options.onCopied?.(store, copied.slice, copied.indexes);
          this.#noteCopied(copied);
          options.buffer.recent.forgetBelow(Math.min(...this.#targets.map(({ coverage }) => coverage.floor)));
        },
        onState: (isUp, error) => options.onStoreState(store, isUp, error),
      };
      return new Target(store, starts[at] ?? { floor: 0, ranges: [] }, options, events, { owners, place: at });
    });
  }

  /** Every record below this buffer position has been accepted or rejected by a write quorum of stores. */
  get position(): number {
    return this.#settled.floor;
  }

  /** Like `position`, but also requires the records to be in each of the first `count` stores that is online. */
  positionInOnline(count: number): number {
    const online = this.#targets.slice(0, count).filter(({ isUp }) => isUp);
    return Math.min(this.position, ...online.map(({ coverage }) => coverage.floor));
  }

  storesOf(record: BufferRecord): string[] {
    return this.#options.stores.filter((_store, at) => this.#owners.of(record).includes(at)).map(({ name }) => name);
  }

  isSettled(position: number): boolean {
    return this.#settled.has(position);
  }

  /** Whether enough stores are up to reach the write quorum for every record. */
  get isStoreUp(): boolean {
    return this.#targets.filter(({ isUp }) => !isUp).length <= this.#owners.copies - this.#storesNeeded;
  }

  /**
   * Backpressure: resolves once enough stores have room, so that an overload queues at the brokers instead of on the buffer's
   * disk. A store that is down or stalled does not block.
   */
  async waitForRoom(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const congested = this.#targets.flatMap((target) => target.congestion() ?? []);
      if (congested.length <= this.#owners.copies - this.#storesNeeded) return;
      const waitMs = Math.min(...congested.map(({ leftMs }) => leftMs));
      await waitAtMost(this.#options.clock, waitMs, Promise.race(congested.map(({ eased }) => eased)));
    }
  }

  get counters(): { batches: number; retries: number } {
    const sum = (of: (target: Target) => number): number => this.#targets.reduce((total, one) => total + of(one), 0);
    return { batches: sum(({ counters }) => counters.batches), retries: sum(({ retries }) => retries) };
  }

  start(): void {
    for (const target of this.#targets) target.start();
  }

  async stop(): Promise<void> {
    await Promise.all(this.#targets.map((target) => target.stop()));
  }

  progress(): ReplicationProgress {
    const targets = this.#targets.map(({ store, coverage }) => [store.name, coverage.snapshot()]);
    return {
      storesNeeded: this.#storesNeeded,
      settled: this.#settled.snapshot(),
      targets: Object.fromEntries(targets),
    };
  }

  status(): TargetStatus[] {
    const { buffer, replayRecordsMax: recordsMax } = this.#options;
    const { end } = buffer;
    return this.#targets.map(({ store, coverage, counters, window, isUp, fault }) => ({
      name: store.name,
      isUp,
      behind: Math.max(0, coverage.missingBelow(end) - window.records),
      rejected: counters.rejected,
      missed: counters.missed,
      ...(fault !== undefined && { fault }),
      ...(store.volatility !== undefined && {
        replay: { records: window.records, recordsMax, resent: counters.resent },
        textsOmitted: counters.textsOmitted,
        warnings: store.volatility.warnings(),
      }),
    }));
  }

  /** The indexes of the stores that lack a record below the position. */
  lacking(below: number): number[] {
    return this.#targets.flatMap(({ coverage }, at) => (coverage.floor < below ? [at] : []));
  }

  /**
   * Limits hinted handoff, so that an offline store cannot fill the disk with records that enough others have. Call periodically.
   * `bytesMax` lowers the configured limit.
   */
  limitHandoff(bytesMax = this.#options.handOffBytesMax): void {
    const { buffer, handOffBytesMax, onMissed } = this.#options;
    const { log } = buffer;
    const bound = Math.max(0, Math.min(bytesMax, handOffBytesMax));
    const records = log.nextPosition - log.firstPosition;
    if (log.bytes <= bound || records === 0) return;
    const tooMany = Math.ceil((log.bytes - bound) / (log.bytes / records));
    const below = Math.min(this.#settled.floor, log.firstPosition + tooMany);
    for (const target of this.#targets) {
      // The last segment cannot be trimmed, so dropping its records would free no disk space.
      if (log.bytes <= handOffBytesMax && log.segmentEnd(target.coverage.floor) >= log.durablePosition) continue;
      const missed = target.coverage.floor < below ? target.dropBelow(below) : 0;
      if (missed > 0) onMissed(target.store, missed);
    }
  }

  /** Makes a new store, or one at a new URL, skip the records that all stores had at the last checkpoint. Call it before `start`. */
  skipDelivered(): void {
    const { settled, targets } = this.#options.start;
    const position = Math.min(settled.floor, ...Object.values(targets).map(({ floor }) => floor));
    for (const target of this.#targets) target.skipBelow(position);
  }

  /** Skips all records below the position for every store, including retries. The caller has declared the unstored ones as gaps. */
  dropBelow(position: number): void {
    for (const target of this.#targets) target.dropBelow(position);
    this.#settled.add({ from: 0, to: position });
  }

  /** After a write, finalizes as stored or rejected the records that now have a write quorum, and skips damaged records. */
  #noteCopied({ slice, rejected, heldMs = 0 }: Copied): void {
    const { clock, latency, onSettled, onUnreadable } = this.#options;
    const { span, batch, positions, others } = slice;
    const acknowledgedMs = clock.wallMs() - heldMs;
    const waiting: number[] = [];
    const decide = (position: number, owners: readonly number[]): Fate | undefined => {
      if (this.#settled.has(position)) return undefined;
      if (rejected.size > 0 && rejected.has(position)) this.#noteRefusal(position);
      const fate = this.#fateOf(position, owners);
      if (fate === undefined) waiting.push(position);
      return fate;
    };
    for (let index = 0; index < batch.count; index++) {
      const { device } = batch.shapes[index] as Shape;
      const position = positions[index] as number;
      const fate = decide(position, this.#owners.ofDevice(device));
      if (fate === undefined || device.isProbe) continue;
      onSettled(batch, index, fate, position);
      if (fate === 'stored') latency.record(acknowledgedMs - (batch.tsMs[index] as number));
    }
    for (const { position, record } of others) {
      if (decide(position, this.#owners.of(record)) && record.type === 'unreadable') onUnreadable(record.bytes);
    }
    if (others.length > 0) waiting.sort((one, other) => one - other);
    let { from } = span;
    for (const position of waiting) {
      if (position > from) this.#settled.add({ from, to: position });
      from = position + 1;
    }
    this.#settled.add({ from, to: span.to });
  }

  #noteRefusal(position: number): void {
    const oldest = this.#refusals.keys().next().value;
    if (this.#refusals.size >= REFUSALS_MAX && oldest !== undefined) this.#refusals.delete(oldest);
    this.#refusals.set(position, (this.#refusals.get(position) ?? 0) + 1);
  }

  /** The record's outcome; undefined until a write quorum of stores has answered. `rejected` only if all of those rejected it. */
  #fateOf(position: number, owners: readonly number[]): Fate | undefined {
    let decided = 0;
    for (const owner of owners) if (this.#targets[owner]?.coverage.has(position)) decided++;
    if (decided < this.#storesNeeded) return undefined;
    const refusals = this.#refusals.size > 0 ? this.#refusals.get(position) : undefined;
    if (refusals === undefined) return 'stored';
    this.#refusals.delete(position);
    return refusals >= decided ? 'rejected' : 'stored';
  }
}

function storesNeeded(consistency: Consistency, stores: number): number {
  switch (consistency) {
    case 'one':
      return 1;
    case 'majority':
      return Math.floor(stores / 2) + 1;
    case 'all':
      return stores;
  }
}
