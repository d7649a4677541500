import { existsSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { codeOf, LatticeError, messageOf } from '../../core/errors/index.ts';
import { assertRoom, freeBytesOf, isSameDisk, keepBytesFor } from '../../core/files/index.ts';
import { type Clock, delay } from '../../core/time/index.ts';
import type { CatalogueChange, PolicyRecord } from './catalogue/index.ts';
import { readFieldIndex, shortenChunkFile } from './chunks/index.ts';
import { bytesOf, dueRewrites, type Retention, type Rewrite } from './compaction.ts';
import { monthStartNs } from './era.ts';
import type { ExpiryClock } from './expiry-clock.ts';
import { goneIn, isCovered, isExpired } from './gone.ts';
import { collectDroppedTables } from './head/index.ts';
import { chunkPath, type FileDamage, type JobResult, type JobRunner, type Places } from './maintenance/index.ts';
import { filesOf, mergeOf } from './plan-jobs.ts';
import { type Batch, openFile, type StoredFile } from './points.ts';
import type { Deletion } from './read/index.ts';
import type { Reserve } from './reserve.ts';
import type { StoreState } from './state.ts';

export interface CompactorOptions {
  places: Places;
  reserve: Reserve;
  clock: Clock;
  expiry: ExpiryClock;
  /** The size of in-memory points that triggers a flush to chunk files; writes block at twice this. */
  headBytesMax: number;
  /** A long write-ahead log also triggers a flush: a repeated string takes eight bytes in memory but its full length in the log. */
  isLogLong(): boolean;
  /** Flushes (`sealer`) and compactions run on separate threads, so that a long compaction never delays writes. */
  sealer: JobRunner;
  compactor: JobRunner;
  /** Called once all points before this log position are in chunk files. */
  onSealed(position: number): Promise<void>;
}

const RETRY_MS = 5_000;
/** A file is rewritten once this share of it is gone. Otherwise one future point would keep a whole file. */
const GONE_SHARE_MIN = { usual: 0.5, onLowDisk: 0.05 };
/** It is also rewritten under this many tombstones, since every read checks them. */
const TOMBSTONES_MAX = 64;
/** A rewrite holds its points twice for a while. On a low disk, it may take this share of the free space. */
const FREE_SHARE_MAX = 1 / 8;
/** `rest` flushes a head of this size, so that a quiet site neither holds days of points in memory nor replays them. */
const RESTING_HEAD_BYTES = 4 * 1024 * 1024;
/** A smaller file is read quickly enough without a field index. */
const INDEXED_ROWS_MIN = 4_096;

/** Background maintenance: seals (flushes) in-memory points to chunk files, merges files and removes expired ones. */
export class Compactor {
  readonly #state: StoreState;
  readonly #options: CompactorOptions;
  readonly #closing = new AbortController();
  #sealing: Promise<void> | undefined;
  /** Points before this log position are in chunk files. */
  #position = 0;
  /** The flush to chunk files that is in progress. */
  #turn: Promise<void> = Promise.resolve();
  #compacting: Promise<void> = Promise.resolve();
  /** The last flush's error; cleared by a successful flush. */
  #failure: LatticeError | undefined;
  /** The wait before a failed flush is retried. */
  #backoff: { end: AbortController; ended: Promise<void> } | undefined;
  /** False after a failure, since each further attempt would copy the same chunks again. */
  #canShorten = true;
  #isTidyQueued = false;
  readonly #indexed = new WeakSet<StoredFile>();
  seals = 0;
  compactions = 0;
  /** Sweeps that are queued or running. They may be using space that the reserve has lent. */
  activeSweeps = 0;

  constructor(state: StoreState, options: CompactorOptions) {
    this.#state = state;
    this.#options = options;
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
      this.#assertWorking();
      this.sealIfDue();
      await this.#turn;
    }
  }

  /** Flushes all points written so far to chunk files. Rejects with DISK_FULL or DISK_FAILED. */
  async seal(): Promise<void> {
    this.#state.freeze();
    const last = this.#state.points.frozen.at(-1) as Batch;
    if (this.#failure !== undefined) {
      // Space may have been freed since, so the caller gets the outcome of a new attempt.
      this.#backoff?.end.abort();
      await this.#backoff?.ended;
    }
    while (this.#state.points.frozen.includes(last)) {
      this.#start();
      await this.#turn;
      this.#assertWorking();
    }
  }

  /** Call at startup and every few minutes. Frees idle memory, and resumes the rewrites that are due. */
  rest(): void {
    const { points } = this.#state;
    points.cache.dropIdle();
    if (points.active.memory.bytes >= RESTING_HEAD_BYTES && this.#sealing === undefined) this.#state.freeze();
    this.sealIfDue();
    void this.tidy();
  }

  /** Splits, merges and indexes files in steps, between which other jobs can run. A failed step waits for the next call. */
  async tidy(): Promise<void> {
    for (let hasMore = true; hasMore && !this.#isTidyQueued; ) {
      this.#isTidyQueued = true;
      hasMore = await this.#queue(async () => {
        this.#isTidyQueued = false;
        return (await this.#rewriteSome(false)) || this.#indexOne();
      }).catch(() => false);
    }
  }

  /** Merges each partition's files into as few as possible, without their expired and deleted points. */
  async compact(): Promise<void> {
    await this.seal();
    await this.#queue(async () => {
      const before = new Set(this.#state.points.files);
      while (await this.#rewriteSome(true));
      for (const policy of this.#policies()) {
        // The estimate misses a dropped series that shares its chunks.
        const hasDropped = [...policy.measurements.values()].some((one) => one.seriesByKey.size < one.nextSeries);
        for (const { file, share, tombstones } of this.#goneIn(policy, false)) {
          const isStale = before.has(file) && (hasDropped || share > 0 || tombstones > 0);
          if (isStale && (await this.#fits({ inputs: [file] }, true))) await this.#merge(policy, { inputs: [file] });
        }
      }
    });
  }

  /** Removes expired files and those of dropped policies, and rewrites mostly expired ones. Returns the number of points removed. */
  async sweep(): Promise<number> {
    const { points } = this.#state;
    const isGone = (file: StoredFile): boolean => {
      const policy = this.#policyOf(file);
      return policy === undefined || isExpired(file, this.#retentionOf(policy));
    };
    const { reserve } = this.#options;
    const isDiskLow = await reserve.isDiskLow();
    if (!points.files.some(isGone) && this.#filesToShrink(isDiskLow).length === 0) return 0;
    this.activeSweeps++;
    // Queued behind compactions, which may be reading these files.
    return this.#queue(async () => {
      const before = points.fileRows;
      const gone = new Set(points.files.filter(isGone));
      if (gone.size > 0) {
        await reserve.release();
        await this.#note([...gone].map(({ file }) => ['dropFile', file.id] as const));
        points.removeFiles(gone);
        for (const policy of this.#policies()) this.#forgetDeletions(policy);
      }
      let went = before - points.fileRows;
      for (const { file, leftBytes } of this.#filesToShrink(isDiskLow)) {
        if ((await reserve.freeBytes()) + (await reserve.size()) < leftBytes) break;
        // The margin is for an estimate that is too low.
        await reserve.release(Math.min(file.file.bytes, 2 * leftBytes));
        const policy = this.#policyOf(file);
        if (policy !== undefined && !this.#closing.signal.aborted)
          went += file.rows - (await this.#merge(policy, { inputs: [file] }));
      }
      return went;
    }).finally(() => this.activeSweeps--);
  }

  async check(): Promise<JobResult> {
    await this.seal();
    return this.#queue(async () => {
      const { points } = this.#state;
      const files = points.files.map(({ file }) => file.id);
      const result = await this.#options.compactor.run({ type: 'check', places: this.#options.places, files });
      const known = points.files.flatMap(({ file }) => (file.needsRewrite ? [file.id] : []));
      points.reopenFiles([...known, ...(result.faulty ?? [])]);
      return result;
    });
  }

  /** Rewrites a chunk file without its unreadable chunks, unless it has damage beyond that listed in `expendable`. */
  rewrite(id: number, expendable: FileDamage): Promise<void> {
    return this.#queue(async () => {
      const stored = this.#state.points.files.find(({ file }) => file.id === id);
      const policy = stored && this.#policyOf(stored);
      if (stored?.file.needsRewrite && policy) await this.#merge(policy, { inputs: [stored] }, expendable);
    });
  }

  async backup(directory: string, keepBytes: number): Promise<JobResult> {
    const { places, compactor } = this.#options;
    await this.seal();
    let parent = dirname(directory);
    while (!existsSync(parent)) parent = dirname(parent);
    const isOwnDisk = await isSameDisk(places.chunks, parent);
    if (isOwnDisk) assertRoom(parent, await freeBytesOf(parent), this.#state.points.fileBytes, keepBytes);
    return this.#queue(() => compactor.run({ type: 'backup', places, directory, ...(isOwnDisk && { keepBytes }) }));
  }

  /** Safe at any time: unflushed points are in the write-ahead log, and an aborted merge leaves its inputs intact. */
  async close(): Promise<void> {
    this.#closing.abort();
    this.#backoff?.end.abort();
    await this.#options.compactor.abandon();
    await this.#sealing;
    await this.#compacting;
    await this.#options.sealer.close();
  }

  #start(): void {
    if (!this.#closing.signal.aborted) this.#sealing ??= this.#sealAll();
  }

  #assertWorking(): void {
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
    void this.tidy();
  }

  async #sealOne(batch: Batch): Promise<void> {
    const { points, catalogue } = this.#state;
    const { places, sealer, onSealed } = this.#options;
    // Waits for the batch's log appends: failed ones give up their positions, so its end position is only known afterwards.
    const pending = () => this.#nextBatches().flatMap(({ appends }) => [...appends]);
    do await Promise.allSettled(pending());
    while (pending().length > 0);
    const batches = this.#nextBatches();
    if (batches.includes(points.active)) this.#state.freeze();
    const files = batches.flatMap((each) =>
      filesOf(each, { newId: () => catalogue.newId(), nowNs: (policy) => this.#options.expiry.nowNs(policy) }),
    );
    // Never moves the position back: an empty batch may have started before the previous batch's records were durable.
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

  /** The batches to flush in one commit. A flush applies later tombstones, so it includes their surviving values unless the log has them. */
  #nextBatches(): Batch[] {
    const { frozen, active } = this.#state.points;
    const batches = [...frozen, active];
    return batches.slice(0, 1 + batches.findLastIndex(({ unloggedRewrites }, at) => at === 0 || unloggedRewrites > 0));
  }

  /** Writes changes to the catalogue file. Only the flush thread (`sealer`) does so, which serializes them. */
  async #note(changes: CatalogueChange[]): Promise<void> {
    const { places, sealer, clock } = this.#options;
    const { signal } = this.#closing;
    for (let isUnsure = false; ; ) {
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

  /** Serializes jobs that read or remove chunk files. */
  #queue<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#compacting.then(work);
    this.#compacting = done.then(
      () => {},
      () => {},
    );
    return done;
  }

  /** Does one rewrite in each policy that has one due. Returns whether there was any. */
  async #rewriteSome(isFull: boolean): Promise<boolean> {
    let hasWorked = false;
    for (const policy of this.#policies()) {
      // The margin is for the log, which grows meanwhile.
      const stepBytes = this.#canShorten ? 0.9 * FREE_SHARE_MAX * (await this.#options.reserve.freeBytes()) : undefined;
      for (const rewrite of dueRewrites(this.#filesOf(policy), this.#retentionOf(policy), { isFull, stepBytes })) {
        if (!(await this.#fits(rewrite, isFull))) continue;
        if (this.#closing.signal.aborted) this.#assertWorking();
        await this.#merge(policy, rewrite);
        hasWorked = true;
        break;
      }
    }
    return hasWorked;
  }

  /** Rejects with DISK_FULL instead of returning false if `isRequired`. */
  async #fits(rewrite: Rewrite, isRequired: boolean): Promise<boolean> {
    const [bytes, freeBytes] = [bytesOf(rewrite), await this.#options.reserve.freeBytes()];
    if (bytes <= FREE_SHARE_MAX * freeBytes) return true;
    if (isRequired) assertRoom('the store', freeBytes, bytes, keepBytesFor());
    return isRequired || freeBytes - bytes >= keepBytesFor();
  }

  /** Reads back one file of a past month that has no field index, which writes one. Returns whether there was such a file. */
  async #indexOne(): Promise<boolean> {
    const { places, compactor, expiry } = this.#options;
    const { points } = this.#state;
    const nowNs = expiry.nowNs();
    for (const stored of points.files) {
      const { file, rows, months } = stored;
      if (this.#indexed.has(stored) || rows < INDEXED_ROWS_MIN || monthStartNs(Math.min(...months) + 1) > nowNs)
        continue;
      this.#indexed.add(stored);
      if (this.#closing.signal.aborted || file.needsRewrite || readFieldIndex(file)) continue;
      const { faulty = [] } = await compactor.run({ type: 'check', places, files: [file.id] });
      points.reopenFiles(faulty);
      return readFieldIndex(file) !== undefined;
    }
    return false;
  }

  /** Returns the number of points written. If an input turns out to be damaged, all inputs are kept. */
  async #merge(policy: PolicyRecord, { inputs, parts, firstChunk }: Rewrite, expendable?: FileDamage): Promise<number> {
    const { places, compactor } = this.#options;
    const { points, catalogue } = this.#state;
    const result = await compactor.run({
      type: 'compact',
      places,
      expendable,
      firstChunk,
      outputs: (parts ?? [undefined]).map((months) => ({ id: catalogue.newId(), months })),
      ...mergeOf(policy, inputs, this.#options.expiry.nowNs(policy)),
    });
    const { faulty = [] } = result;
    if (faulty.length > 0) {
      points.reopenFiles(faulty);
      const isFound = points.files.some(({ file }) => faulty.includes(file.id) && file.isDamaged);
      if (!isFound) throw new LatticeError('DISK_FAILED', `Reading a file in ${places.chunks} failed once.`);
      return inputs.reduce((sum, { rows }) => sum + rows, 0);
    }
    const { generation } = inputs.at(-1) as StoredFile;
    const replaced = firstChunk ? [] : inputs;
    try {
      // A deletion's surviving values must be durable before their older copies are dropped.
      if (this.#nextBatches().some(({ unloggedRewrites }) => unloggedRewrites > 0)) await this.seal();
      await this.#note([
        ...replaced.map(({ file }) => ['dropFile', file.id] as const),
        ...result.files.map((file) => ['addFile', file.id, policy.id, generation] as const),
      ]);
    } catch (error) {
      // Keeps the new file during shutdown, when the catalogue may or may not list it; the next start cleans up.
      if (!this.#closing.signal.aborted)
        for (const { id } of result.files) rmSync(chunkPath(places, id), { force: true });
      throw error;
    }
    points.addFiles(result.files.map((file) => openFile(chunkPath(places, file.id), file.id, policy.id, generation)));
    points.removeFiles(new Set(replaced));
    if (firstChunk) this.#shorten(inputs[0] as StoredFile, firstChunk);
    this.compactions++;
    this.#forgetDeletions(policy);
    return result.files.reduce((sum, { rows }) => sum + rows, 0);
  }

  /** A kill before this leaves the same points in two files of one generation, which reads and merges treat as one. */
  #shorten({ file }: StoredFile, chunks: number): void {
    try {
      shortenChunkFile(file, chunks);
    } catch {
      this.#canShorten = false;
    }
    this.#state.points.reopenFiles([file.id], false);
  }

  /** Drops a tombstone once no file or batch can hold its deleted points. */
  #forgetDeletions(policy: PolicyRecord): void {
    const { points, catalogue } = this.#state;
    const files = this.#filesOf(policy);
    const isNeeded = (deletion: Deletion): boolean =>
      points.frozen.some((batch) => batch.generation <= deletion.generation) ||
      files.some((stored) => isCovered(stored, deletion));
    for (const measurement of policy.measurements.values()) {
      for (const deletion of measurement.deletions) {
        if (!isNeeded(deletion)) catalogue.note(['dropDeletion', deletion.id]);
      }
      measurement.deletions = measurement.deletions.filter(isNeeded);
    }
  }

  #policies(): PolicyRecord[] {
    return [...this.#state.catalogue.databases.values()].flatMap((database) => [...database.policies.values()]);
  }

  #policyOf({ policy }: StoredFile): PolicyRecord | undefined {
    return this.#policies().find(({ id }) => id === policy);
  }

  #retentionOf(policy: PolicyRecord): Retention {
    return { durationNs: policy.durationNs, nowNs: this.#options.expiry.nowNs(policy) };
  }

  #filesOf(policy: PolicyRecord): StoredFile[] {
    return this.#state.points.files.filter((file) => file.policy === policy.id);
  }

  /** The smallest rewrite comes first, since each frees space for the next. */
  #filesToShrink(isDiskLow: boolean): { file: StoredFile; leftBytes: number }[] {
    const shareMin = GONE_SHARE_MIN[isDiskLow ? 'onLowDisk' : 'usual'];
    return this.#policies()
      .flatMap((policy) => this.#goneIn(policy, !isDiskLow))
      .filter(({ share, tombstones }) => share >= shareMin || (!isDiskLow && tombstones >= TOMBSTONES_MAX))
      .map(({ file, share }) => ({ file, leftBytes: (1 - share) * file.file.bytes }))
      .sort((one, other) => one.leftBytes - other.leftBytes);
  }

  #goneIn(policy: PolicyRecord, canWait: boolean): ReturnType<typeof goneIn> {
    return goneIn(policy, this.#filesOf(policy), this.#retentionOf(policy), canWait);
  }
}
