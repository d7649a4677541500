import { existsSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { LatticeError } from '../../core/base/errors/index.ts';
import { assertRoom, freeBytesOf, isSameDisk, keepBytesFor } from '../../core/base/files/index.ts';
import { serial } from '../../core/base/structures/index.ts';
import type { PolicyRecord } from './catalogue/index.ts';
import { readFieldIndex, shortenChunkFile } from './chunks/index.ts';
import { bytesOf, dueRewrites, type Retention, type Rewrite } from './compaction.ts';
import { monthStartNs } from './era.ts';
import { goneIn, isCovered, isExpired } from './gone.ts';
import { chunkPath, type FileDamage, type JobResult, type JobRunner } from './maintenance/index.ts';
import { mergeOf } from './plan-jobs.ts';
import { openFile, type StoredFile } from './points.ts';
import type { Deletion } from './read/index.ts';
import type { Reserve } from './reserve.ts';
import { Sealer, type SealerOptions } from './sealer.ts';
import type { StoreState } from './state.ts';

export interface CompactorOptions extends SealerOptions {
  reserve: Reserve;
  /** Flushes (`sealer`) and compactions run on separate threads, so that a long compaction never delays writes. */
  compactor: JobRunner;
}

/**
 * A file is rewritten once this share of it is expired or deleted. Waiting for every point to expire would let one point dated in the
 * future keep the whole file on disk.
 */
const GONE_SHARE_MIN = { usual: 0.5, onLowDisk: 0.05 };
/** A file is also rewritten once this many tombstones apply to it, since every read checks them. */
const TOMBSTONES_MAX = 64;
/**
 * The share of the free disk space that a merge or split may use when the disk is nearly full. The job needs space because its input files
 * remain until its output is complete.
 */
const FREE_SHARE_MAX = 1 / 8;
/** A smaller file is read quickly enough without a field index. */
const INDEXED_ROWS_MIN = 4_096;

/** Background maintenance: merges chunk files and removes expired ones. */
export class Compactor {
  readonly sealer: Sealer;
  readonly #state: StoreState;
  readonly #options: CompactorOptions;
  readonly #closing = new AbortController();
  /** Serializes jobs that read or remove chunk files. */
  readonly #queue = serial();
  /**
   * Whether a file may be split gradually, by copying out its last chunks and truncating it. False once a truncation has failed, since each
   * retry would copy the same chunks again.
   */
  #canShorten = true;
  #isTidyQueued = false;
  #heldUntilMs = Number.NEGATIVE_INFINITY;
  readonly #indexed = new WeakSet<StoredFile>();
  compactions = 0;
  /** The number of queued or running sweeps for expired and deleted data. They may be using space released from the disk reserve. */
  activeSweeps = 0;

  constructor(state: StoreState, options: CompactorOptions) {
    this.#state = state;
    this.#options = options;
    this.sealer = new Sealer(state, options, () => void this.tidy());
  }

  /** Call at startup and every few minutes. Frees idle memory, and resumes the rewrites that are due. */
  rest(): void {
    this.sealer.rest();
    void this.tidy();
  }

  /** Splits, merges and indexes files in steps, between which other jobs can run. A failed step waits for the next call. */
  async tidy(): Promise<void> {
    for (let hasMore = true; hasMore && !this.#isTidyQueued;) {
      if (this.#options.clock.monotonicMs() < this.#heldUntilMs) return;
      this.#isTidyQueued = true;
      hasMore = await this.#queue(async () => {
        this.#isTidyQueued = false;
        return (await this.#rewriteSome(false)) || this.#indexOne();
      }).catch(() => false);
    }
  }

  /** Merges each partition's files into as few as possible, without their expired and deleted points. */
  async compact(): Promise<void> {
    await this.sealer.seal();
    await this.#queue(async () => {
      const before = new Set(this.#state.points.files);
      while (await this.#rewriteSome(true));
      for (const policy of this.#policies()) {
        // If any series was dropped, rewrite every file. `share`, the estimated fraction of a file that is obsolete, misses a dropped
        // series whose chunks also hold other series.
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
        await this.sealer.note([...gone].map(({ file }) => ['dropFile', file.id] as const));
        points.removeFiles(gone);
        for (const policy of this.#policies()) this.#forgetDeletions(policy);
      }
      let went = before - points.fileRows;
      for (const { file, leftBytes } of this.#filesToShrink(isDiskLow)) {
        if ((await reserve.freeBytes()) + (await reserve.size()) < leftBytes) break;
        // Releases up to twice `leftBytes`, in case that estimate is too low.
        await reserve.release(Math.min(file.file.bytes, 2 * leftBytes));
        const policy = this.#policyOf(file);
        if (policy !== undefined && !this.#closing.signal.aborted)
          went += file.rows - (await this.#merge(policy, { inputs: [file] }));
      }
      return went;
    }).finally(() => this.activeSweeps--);
  }

  async check(): Promise<JobResult> {
    await this.sealer.seal();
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
    await this.sealer.seal();
    let parent = dirname(directory);
    while (!existsSync(parent)) parent = dirname(parent);
    const isOwnDisk = await isSameDisk(places.chunks, parent);
    if (isOwnDisk) assertRoom(parent, await freeBytesOf(parent), this.#state.points.fileBytes, keepBytes);
    return this.#queue(async () => {
      await this.sealer.sealForCopy();
      return compactor.run({ type: 'backup', places, directory, ...(isOwnDisk && { keepBytes }) });
    });
  }

  /**
   * Runs `list` while no job changes files, and pauses `tidy` for `durationMs`. One step of `tidy` runs first, so that frequent calls
   * cannot starve it.
   */
  holdFiles<T>(durationMs: number, list: () => Promise<T>): Promise<T> {
    this.renewHold(0);
    void this.tidy();
    this.renewHold(durationMs);
    return this.#queue(list);
  }

  renewHold(durationMs: number): void {
    this.#heldUntilMs = this.#options.clock.monotonicMs() + durationMs;
  }

  /** Safe at any time: unflushed points are in the write-ahead log, and an aborted merge leaves its inputs intact. */
  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.all([this.sealer.close(), this.#options.compactor.abandon()]);
    await this.#queue.idle();
    await this.#options.sealer.close();
  }

  /** Does one merge or split of chunk files in each retention policy that needs one. Returns whether it did any. */
  async #rewriteSome(isFull: boolean): Promise<boolean> {
    let hasWorked = false;
    for (const policy of this.#policies()) {
      // The factor 0.9 leaves room for the write-ahead log, which grows during the rewrite.
      const stepBytes = this.#canShorten ? 0.9 * FREE_SHARE_MAX * (await this.#options.reserve.freeBytes()) : undefined;
      for (const rewrite of dueRewrites(this.#filesOf(policy), this.#retentionOf(policy), { isFull, stepBytes })) {
        if (!(await this.#fits(rewrite, isFull))) continue;
        if (this.#closing.signal.aborted) this.sealer.assertWorking();
        await this.#merge(policy, rewrite);
        hasWorked = true;
        break;
      }
    }
    return hasWorked;
  }

  /** Whether the disk has room for the rewrite. If not and `isRequired`, rejects with DISK_FULL. */
  async #fits(rewrite: Rewrite, isRequired: boolean): Promise<boolean> {
    const [bytes, freeBytes] = [bytesOf(rewrite), await this.#options.reserve.freeBytes()];
    if (bytes <= FREE_SHARE_MAX * freeBytes) return true;
    if (isRequired) assertRoom('the store', freeBytes, bytes, keepBytesFor());
    return isRequired || freeBytes - bytes >= keepBytesFor();
  }

  /**
   * Builds the missing field index of one file from a past month, as a side effect of a `check` job. Returns whether an index was written.
   */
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
      // Deleting single values removes whole rows and writes their other values back. Those must be on disk before the input files, which
      // hold the only other copy, are dropped.
      await this.sealer.sealRewrites();
      await this.sealer.note([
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

  /** Truncates a file whose last chunks were copied to new files. A crash before this leaves duplicates, which reads and merges drop. */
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
