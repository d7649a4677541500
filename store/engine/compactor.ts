import { existsSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { codeOf, LatticeError, messageOf } from '../../core/errors/index.ts';
import { assertRoom, freeBytesOf, isSameDisk, keepBytesFor } from '../../core/files/index.ts';
import { type Clock, delay } from '../../core/time/index.ts';
import type { CatalogueChange, PolicyRecord } from './catalogue/index.ts';
import { type Contents, contentsOf, filesToMerge, goneShare, isExpired, type Retention } from './compaction.ts';
import type { ExpiryClock } from './expiry-clock.ts';
import { collectDroppedTables } from './head/index.ts';
import { chunkPath, type FileDamage, type JobResult, type JobRunner, type Places } from './maintenance/index.ts';
import { filesOf, mergeOf } from './plan-jobs.ts';
import { type Batch, openFile, type StoredFile } from './points.ts';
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

  /** Merges each policy's files into as few as possible. */
  async compact(): Promise<void> {
    await this.seal();
    await this.#queue(async () => {
      for (const policy of this.#policies()) {
        for (;;) {
          const files = filesToMerge(this.#filesOf(policy), this.#retentionOf(policy), 'all');
          if (files.length === 0) break;
          await this.#assertMergeFits(files);
          await this.#merge(policy, files);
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
    const shareMin = GONE_SHARE_MIN[(await reserve.isDiskLow()) ? 'onLowDisk' : 'usual'];
    if (!points.files.some(isGone) && this.#filesToShrink(shareMin).length === 0) return 0;
    this.activeSweeps++;
    // Queued behind compactions, which may be reading these files.
    return this.#queue(async () => {
      const before = points.fileRows;
      const gone = new Set(points.files.filter(isGone));
      if (gone.size > 0) {
        await reserve.release();
        await this.#note([...gone].map(({ file }) => ['dropFile', file.id] as const));
        points.removeFiles(gone);
      }
      let went = before - points.fileRows;
      for (const { file, leftBytes } of this.#filesToShrink(shareMin)) {
        if ((await reserve.freeBytes()) + (await reserve.size()) < leftBytes) break;
        // The margin is for an estimate that is too low.
        await reserve.release(Math.min(file.file.bytes, 2 * leftBytes));
        const policy = this.#policyOf(file);
        if (policy !== undefined && !this.#closing.signal.aborted)
          went += file.rows - (await this.#merge(policy, [file]));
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
      if (stored && policy) await this.#merge(policy, [stored], expendable);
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
    this.#queue(() => this.#mergeSome()).catch(() => {});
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

  async #mergeSome(): Promise<void> {
    for (const policy of this.#policies()) {
      for (;;) {
        if (this.#closing.signal.aborted) return;
        const files = filesToMerge(this.#filesOf(policy), this.#retentionOf(policy), 'similar');
        if (files.length === 0) break;
        try {
          await this.#assertMergeFits(files);
        } catch {
          // The next policy's merges may be small enough.
          break;
        }
        await this.#merge(policy, files);
      }
    }
  }

  /** A merge holds its points twice for a while. On a low disk, only small ones go on. Rejects with DISK_FULL. */
  async #assertMergeFits(files: readonly StoredFile[]): Promise<void> {
    const bytes = files.reduce((sum, { file }) => sum + file.bytes, 0);
    const freeBytes = await this.#options.reserve.freeBytes();
    if (bytes > freeBytes / 8) assertRoom('the store', freeBytes, bytes, keepBytesFor());
  }

  /** Returns the number of points written. If an input turns out to be damaged, all inputs are kept. */
  async #merge(policy: PolicyRecord, inputs: readonly StoredFile[], expendable?: FileDamage): Promise<number> {
    const { places, compactor } = this.#options;
    const { points, catalogue } = this.#state;
    const id = catalogue.newId();
    const result = await compactor.run({
      type: 'compact',
      places,
      expendable,
      ...mergeOf(policy, inputs, { id, nowNs: this.#options.expiry.nowNs(policy) }),
    });
    const { faulty = [] } = result;
    if (faulty.length > 0) {
      points.reopenFiles(faulty);
      const isFound = points.files.some(({ file }) => faulty.includes(file.id) && file.isDamaged);
      if (!isFound) throw new LatticeError('DISK_FAILED', `Reading a file in ${places.chunks} failed once.`);
      return inputs.reduce((sum, { rows }) => sum + rows, 0);
    }
    const { generation } = inputs.at(-1) as StoredFile;
    try {
      // A deletion's surviving values must be durable before their older copies are dropped.
      if (this.#nextBatches().some(({ unloggedRewrites }) => unloggedRewrites > 0)) await this.seal();
      await this.#note([
        ...inputs.map(({ file }) => ['dropFile', file.id] as const),
        ...result.files.map((file) => ['addFile', file.id, policy.id, generation] as const),
      ]);
    } catch (error) {
      // Keeps the new file during shutdown, when the catalogue may or may not list it; the next start cleans up.
      if (!this.#closing.signal.aborted) rmSync(chunkPath(places, id), { force: true });
      throw error;
    }
    points.addFiles(result.files.map((file) => openFile(chunkPath(places, file.id), file.id, policy.id, generation)));
    points.removeFiles(new Set(inputs));
    this.compactions++;
    this.#forgetDeletions(policy);
    return result.files.reduce((sum, { rows }) => sum + rows, 0);
  }

  /** Drops a tombstone once every file that it covers was written after it, and so excludes the deleted points. */
  #forgetDeletions(policy: PolicyRecord): void {
    const { points, catalogue } = this.#state;
    for (const measurement of policy.measurements.values()) {
      const isNeeded = ({ id, generation }: { id: number; generation: number }): boolean =>
        points.frozen.some((batch) => batch.generation <= generation) ||
        this.#filesOf(policy).some((stored) => stored.generation <= generation && stored.file.id < id);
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
  #filesToShrink(shareMin: number): { file: StoredFile; leftBytes: number }[] {
    const contents = new Map(this.#policies().map((policy) => [policy.id, contentsOf(policy)]));
    const found = this.#state.points.files.flatMap((file) => {
      const policy = this.#policyOf(file);
      const share = policy ? goneShare(file, this.#retentionOf(policy), contents.get(policy.id) as Contents) : 0;
      return share >= shareMin ? { file, leftBytes: (1 - share) * file.file.bytes } : [];
    });
    return found.sort((one, other) => one.leftBytes - other.leftBytes);
  }
}
