import { codeOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { type Clock, delay } from '../../core/base/time/index.ts';
import type { CatalogueChange } from './catalogue/index.ts';
import type { ExpiryClock } from './expiry-clock.ts';
import { collectDroppedTables } from './head/index.ts';
import { chunkPath, type JobRunner, type Places } from './maintenance/index.ts';
import { filesOf } from './plan-jobs.ts';
import { type Batch, openFile } from './points.ts';
import type { StoreState } from './state.ts';

export interface SealerOptions {
  places: Places;
  clock: Clock;
  expiry: ExpiryClock;
  sealer: JobRunner;
  /** The size of in-memory points that triggers a flush to chunk files; writes block at twice this. */
  headBytesMax: number;
  /** A long write-ahead log also triggers a flush: a repeated string takes eight bytes in memory but its full length in the log. */
  isLogLong(): boolean;
  /** Called once all points before this log position are in chunk files. */
  onSealed(position: number): Promise<void>;
}

const RETRY_MS = 5_000;
/** `rest()` flushes the in-memory points from this size on, so that a quiet site neither keeps days of them in memory nor replays them. */
const RESTING_HEAD_BYTES = 4 * 1024 * 1024;

/** Seals (flushes) in-memory points to chunk files, and writes the catalogue. */
export class Sealer {
  readonly #state: StoreState;
  readonly #options: SealerOptions;
  readonly #onIdle: () => void;
  readonly #closing = new AbortController();
  #sealing: Promise<void> | undefined;
  /** Points before this log position are in chunk files. */
  #position = 0;
  /** The flush to chunk files that is in progress. */
  #turn: Promise<void> = Promise.resolve();
  /** The last flush's error; cleared by a successful flush. */
  #failure: LatticeError | undefined;
  /** The wait before a failed flush is retried. */
  #backoff: { end: AbortController; ended: Promise<void> } | undefined;
  seals = 0;
  /**
   * Set while flushing for a backup or snapshot, which omits the write-ahead log. A deletion of single values removes whole points and
   * writes their other values back; while this is set, those values must be flushed even if they are in the log.
   */
  isSealingForCopy = false;

  constructor(state: StoreState, options: SealerOptions, onIdle: () => void) {
    this.#state = state;
    this.#options = options;
    this.#onIdle = onIdle;
  }

  /** Call after each state change. Starts a flush to chunk files if the in-memory points or the log have grown too large. */
  sealIfDue(): void {
    const { points } = this.#state;
    const { headBytesMax, isLogLong } = this.#options;
    const isDue = points.active.memory.bytes >= headBytesMax || isLogLong();
    if (isDue && this.#sealing === undefined) this.#state.freeze();
    if (points.frozen.length > 0) this.#start();
  }

  get isFull(): boolean {
    return this.#state.points.memoryBytes >= 2 * this.#options.headBytesMax;
  }

  /** Resolves when there is room for more in-memory points. Rejects with the flush's error, such as DISK_FULL. */
  async room(): Promise<void> {
    while (this.isFull) {
      this.assertWorking();
      this.sealIfDue();
      await this.#turn;
    }
  }

  /** Flushes all points written so far to chunk files. Rejects with DISK_FULL or DISK_FAILED. */
  async seal(): Promise<void> {
    this.#state.freeze();
    const last = this.#state.points.frozen.at(-1) as Batch;
    if (this.#failure !== undefined) {
      // Retry at once instead of reporting the last flush's error, since disk space may have been freed after that failure.
      this.#backoff?.end.abort();
      await this.#backoff?.ended;
    }
    while (this.#state.points.frozen.includes(last)) {
      this.#start();
      await this.#turn;
      this.assertWorking();
    }
  }

  /** Like `seal`, but the resulting files are complete without the write-ahead log. Call it in the compactor's queue. */
  sealForCopy(): Promise<void> {
    this.isSealingForCopy = true;
    return this.seal().finally(() => {
      this.isSealingForCopy = false;
    });
  }

  /** Frees memory: evicts cached chunks not read since the last call, and flushes the in-memory points if they reach RESTING_HEAD_BYTES. */
  rest(): void {
    const { points } = this.#state;
    points.cache.dropIdle();
    if (points.active.memory.bytes >= RESTING_HEAD_BYTES && this.#sealing === undefined) this.#state.freeze();
    this.sealIfDue();
  }

  /** Resolves once the flush in progress has ended. */
  flushed(): Promise<void> {
    return this.#turn;
  }

  /** Flushes if a deletion or move has copied values that are so far only in memory, and not in the write-ahead log. */
  async sealRewrites(): Promise<void> {
    if (this.#nextBatches().some(({ unloggedRewrites }) => unloggedRewrites > 0)) await this.seal();
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#backoff?.end.abort();
    await this.#sealing;
  }

  #start(): void {
    if (!this.#closing.signal.aborted) this.#sealing ??= this.#sealAll();
  }

  assertWorking(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#closing.signal.aborted) throw new LatticeError('LOG_CLOSED', 'The store is closed.');
  }

  async #sealAll(): Promise<void> {
    const { points } = this.#state;
    while (points.frozen.length > 0 && !this.#closing.signal.aborted) {
      const turn = this.#sealOne(points.frozen[0] as Batch);
      this.#turn = turn;
      await turn;
      if (this.#failure === undefined || this.#closing.signal.aborted) continue;
      const end = new AbortController();
      this.#backoff = { end, ended: delay(this.#options.clock, RETRY_MS, end.signal) };
      await this.#backoff.ended;
    }
    // Cleared synchronously, so that a batch queued before this promise settles starts a new flush.
    this.#sealing = undefined;
    this.#onIdle();
  }

  async #sealOne(batch: Batch): Promise<void> {
    const { points, catalogue } = this.#state;
    const { places, sealer, onSealed } = this.#options;
    // Waits for the pending write-ahead log appends of the batches to flush. Only a successful append advances a batch's `nextPosition`, so
    // the log position that this flush covers is unknown until all have settled.
    const pending = () => this.#nextBatches().flatMap(({ appends }) => [...appends]);
    do await Promise.allSettled(pending());
    while (pending().length > 0);
    const batches = this.#nextBatches();
    if (batches.includes(points.active)) this.#state.freeze();
    const files = batches.flatMap((each) =>
      filesOf(each, { newId: () => catalogue.newId(), nowNs: (policy) => this.#options.expiry.nowNs(policy) }),
    );
    // Never moves the log position back. A new batch copies `nextPosition` from the previous batch, whose pending appends may then advance
    // further. If the new batch stays empty, its position is thus the lower one.
    this.#position = Math.max(this.#position, ...batches.map(({ nextPosition }) => nextPosition));
    const position = ['putState', 'log_position', this.#position] as const;
    const nextId = ['putState', 'next_id', catalogue.newId()] as const;
    try {
      const result = await sealer.run({
        type: 'seal',
        places,
        files,
        changes: [...batches.flatMap(({ changes }) => changes), position, nextId, this.#seen()],
      });
      const written = files.filter(({ id }) => result.files.some((file) => file.id === id));
      points.sealed(
        batches.length,
        written.map(({ id, policy, generation }) => openFile(chunkPath(places, id), id, policy, generation)),
      );
      this.#failure = undefined;
      this.seals++;
    } catch (error) {
      this.#failure =
        codeOf(error) === undefined ? new LatticeError('DISK_FAILED', messageOf(error)) : (error as LatticeError);
      // Drops this attempt's files in the retry, which writes new ones: a crashed thread may already have added them to the
      // catalogue.
      if (!(error instanceof LatticeError)) batch.changes.push(...files.map(({ id }) => ['dropFile', id] as const));
      return;
    }
    await onSealed(this.#position);
    collectDroppedTables(batches.reduce((sum, { memory }) => sum + memory.bytes, 0));
  }

  /**
   * The batches to flush in one commit: the oldest, and all up to the last one into which a deletion or move copied values without logging
   * them. A flush omits the deleted originals of those values, so a crash would lose them unless the copies are in the same commit.
   */
  #nextBatches(): Batch[] {
    const { frozen, active } = this.#state.points;
    const batches = [...frozen, active];
    return batches.slice(0, 1 + batches.findLastIndex(({ unloggedRewrites }, at) => at === 0 || unloggedRewrites > 0));
  }

  /** Writes changes to the catalogue file. Only the flush thread (`sealer`) does so, which serializes them. */
  async note(changes: CatalogueChange[]): Promise<void> {
    const { places, sealer, clock } = this.#options;
    const { signal } = this.#closing;
    for (let isUnsure = false; ;) {
      // Persists the id counter, so that a restart does not reuse ids allocated by a merge.
      const nextId = ['putState', 'next_id', this.#state.catalogue.newId()] as const;
      try {
        await sealer.run({ type: 'seal', places, files: [], changes: [...changes, nextId, this.#seen()] });
        return;
      } catch (error) {
        // A crashed thread may have applied the change. It is idempotent, so retry until the outcome is known.
        isUnsure ||= !(error instanceof LatticeError);
        if (!isUnsure || signal.aborted) throw error;
        await delay(clock, RETRY_MS, signal);
      }
    }
  }

  #seen(): CatalogueChange {
    return ['putState', 'seen_ms', Math.round(this.#options.expiry.nowMs())];
  }
}
