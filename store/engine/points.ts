import type { CatalogueChange, MeasurementRecord } from './catalogue/index.ts';
import { ChunkCache, ChunkFile, isMarkedDamaged, mayHaveField, removeChunkFile } from './chunks/index.ts';
import type { Run } from './columns.ts';
import { type EraTime, monthOf, toEraTime, toTimeNs } from './era.ts';
import { type HeadMemory, HeadTable } from './head/index.ts';
import { fileSources, headSource, readRuns, type Source } from './read/index.ts';
import { watch } from './rollup-watch.ts';

/** In-memory points that are flushed to chunk files together: the newest writes, or earlier ones awaiting their flush. */
export interface Batch {
  readonly memory: HeadMemory;
  /** The log position after the batch's last durable record. */
  nextPosition: number;
  readonly appends: Set<Promise<unknown>>;
  /**
   * Counts the deletions and moves that copied values into this batch without those copies being in the write-ahead log. While it is above
   * 0, the original values must stay on disk.
   */
  unloggedRewrites: number;
  /** A sequence number, set when the batch is closed for flushing; later batches have greater ones. */
  generation: number;
  /** Catalogue changes to commit with these points. */
  changes: CatalogueChange[];
  readonly tables: Map<MeasurementRecord, HeadTable[]>;
}

export interface StoredFile {
  readonly file: ChunkFile;
  readonly policy: number;
  readonly generation: number;
  readonly rows: number;
  /** Timestamps of the oldest and newest point. */
  readonly firstNs: bigint;
  readonly lastNs: bigint;
  /** The months that have points. */
  readonly months: readonly number[];
  readonly eraRows: ReadonlyMap<number, number>;
}

/** All of the store's points: in the active in-memory batch, in batches being flushed, and in chunk files. */
export class Points {
  active = newBatch();
  /** Batches that take no more writes and await their flush, oldest first. */
  readonly frozen: Batch[] = [];
  /** Chunk files, oldest writes first. */
  files: StoredFile[] = [];
  readonly cache: ChunkCache;
  /** Counts a restored catalogue file, and the damaged chunks of files that have since been removed. */
  #damagedBefore = 0;
  /** The last range read. The next series usually has the same, and converting a BigInt is slow. */
  #range: { fromNs: bigint; toNs: bigint; from: EraTime; to: EraTime } | undefined;
  /** An index of the chunk files by measurement id and era (eight-week period), cached for each `files` array. */
  readonly #byEra = new WeakMap<StoredFile[], Map<number, Map<number, StoredFile[]>>>();

  constructor(cacheBytesMax: number) {
    this.cache = new ChunkCache(cacheBytesMax);
  }

  get memoryBytes(): number {
    return this.frozen.reduce((sum, batch) => sum + batch.memory.bytes, this.active.memory.bytes);
  }

  get fileRows(): number {
    return this.files.reduce((sum, { rows }) => sum + rows, 0);
  }

  get fileBytes(): number {
    return this.files.reduce((sum, { file }) => sum + file.bytes, 0);
  }

  noteDamage(): void {
    this.#damagedBefore++;
  }

  get damagedChunks(): number {
    const lost = ({ file }: StoredFile): number => file.damaged.size + Number(!file.isComplete);
    return this.files.reduce((sum, file) => sum + lost(file), this.#damagedBefore);
  }

  /** Whether any file is wholly or partly unreadable. */
  get lacksFiles(): boolean {
    return this.files.some(({ file }) => file.isDamaged);
  }

  tableOf(measurement: MeasurementRecord, era: number): HeadTable {
    let table = measurement.tables.get(era);
    if (table === undefined) {
      table = new HeadTable(era, measurement.nextSeries, this.active.memory);
      measurement.tables.set(era, table);
      watch(table, measurement);
      const tables = this.active.tables.get(measurement);
      if (tables === undefined) this.active.tables.set(measurement, [table]);
      else tables.push(table);
    }
    measurement.table = table;
    return table;
  }

  /** Queues the active batch for flushing to chunk files, with the catalogue's changes, and starts a new one. */
  freeze(generation: number, changes: CatalogueChange[]): void {
    const batch = this.active;
    batch.generation = generation;
    batch.changes = changes;
    for (const measurement of batch.tables.keys()) {
      measurement.tables.clear();
      measurement.table = undefined;
    }
    this.frozen.push(batch);
    this.active = newBatch();
    this.active.nextPosition = batch.nextPosition;
  }

  /** Replaces the oldest `count` batches with the chunk files written from them. */
  sealed(count: number, files: readonly StoredFile[]): void {
    this.frozen.splice(0, count);
    this.addFiles(files);
  }

  addFiles(files: readonly StoredFile[]): void {
    this.files = [...this.files, ...files].sort((a, b) => a.generation - b.generation);
  }

  /** Reopens and verifies files, since they may have been lost or restored on disk while open. */
  reopenFiles(ids: readonly number[], isSuspect = true): void {
    this.files = this.files.map((stored) => {
      const { file, policy, generation } = stored;
      if (!ids.includes(file.id)) return stored;
      this.cache.forget(file);
      file.close();
      return openFile(file.path, file.id, policy, generation, isSuspect);
    });
  }

  /** Closes and deletes files that the catalogue no longer lists. */
  removeFiles(gone: ReadonlySet<StoredFile>): void {
    this.files = this.files.filter((file) => !gone.has(file));
    for (const { file } of gone) {
      this.#damagedBefore += file.damaged.size;
      this.cache.forget(file);
      file.close();
      removeChunkFile(file.path);
    }
  }

  dropHead(measurement: MeasurementRecord): void {
    this.active.tables.delete(measurement);
    for (const batch of this.frozen) batch.tables.delete(measurement);
  }

  /** A series' points in an inclusive time range. With a `field` id, points that lack it may be left out. */
  runs(measurement: MeasurementRecord, series: number, range: RunQuery, field?: number): Generator<Run> {
    const { oldest, toNs, isDescending } = range;
    const fromNs = oldest !== undefined && oldest > range.fromNs ? oldest : range.fromNs;
    if (this.#range?.fromNs !== fromNs || this.#range.toNs !== toNs)
      this.#range = { fromNs, toNs, from: toEraTime(fromNs), to: toEraTime(toNs) };
    const { from, to } = this.#range;
    const { id, deletions } = measurement;
    const files = this.#filesByEra(id);
    const heads = this.#headSources(measurement, series);
    const eras: number[] = [];
    for (const era of files.keys()) if (era >= from.era && era <= to.era) eras.push(era);
    for (const { era } of heads) if (era >= from.era && era <= to.era && !eras.includes(era)) eras.push(era);
    const runsIn = (era: number): Generator<Run> => {
      const sources: Source[] = [];
      for (const stored of files.get(era) ?? []) {
        if (stored.lastNs < fromNs || stored.firstNs > toNs) continue;
        if (field !== undefined && !mayHaveField(stored.file, id, series, field)) continue;
        for (const one of fileSources(stored, { measurement: id, series, era }, this.cache, deletions))
          sources.push(one);
      }
      for (const head of heads) if (head.era === era) sources.push(head);
      return readRuns(sources, { from, to, isDescending });
    };
    if (eras.length === 1) return runsIn(eras[0] as number);
    // Read lazily, one era (eight-week period) at a time, since most callers with an unbounded range need only its first points.
    return (function* () {
      for (const era of eras.sort((a, b) => (isDescending ? b - a : a - b))) yield* runsIn(era);
    })();
  }

  indexedRows(measurement: MeasurementRecord): number {
    const tables = [...this.frozen, this.active].flatMap((batch) => batch.tables.get(measurement) ?? []);
    let rows = tables.reduce((sum, table) => sum + table.rows, 0);
    for (const { file } of this.files)
      for (const { start, end } of file.groups(measurement.id))
        for (let at = start; at < end; at++) if (!file.damaged.has(at)) rows += file.entries.rows(at);
    return rows;
  }

  isInMemory(measurement: MeasurementRecord, series: number): boolean {
    return [...this.frozen, this.active].some(({ tables }) =>
      tables.get(measurement)?.some(({ last }) => (last[series] ?? 0) > 0),
    );
  }

  /** True only if the series certainly has no points, so never while a file is damaged. */
  isEmpty(measurement: MeasurementRecord, series: number): boolean {
    const everything = { fromNs: -(2n ** 63n), toNs: 2n ** 63n - 1n, isDescending: false, oldest: undefined };
    return this.runs(measurement, series, everything).next().done === true && !this.lacksFiles;
  }

  #filesByEra(measurement: number): ReadonlyMap<number, StoredFile[]> {
    const known = this.#byEra.getOrInsertComputed(this.files, () => new Map());
    return known.getOrInsertComputed(measurement, () => {
      const byEra = new Map<number, StoredFile[]>();
      for (const stored of this.files)
        for (const { era } of stored.file.groups(measurement)) byEra.getOrInsert(era, []).push(stored);
      return byEra;
    });
  }

  #headSources(measurement: MeasurementRecord, series: number): Source[] {
    const { deletions } = measurement;
    const sources: Source[] = [];
    for (const batch of [...this.frozen, this.active]) {
      for (const table of batch.tables.get(measurement) ?? []) {
        const source = headSource(table, batch.generation, series, deletions);
        if (source !== undefined) sources.push(source);
      }
    }
    return sources;
  }
}

export interface RunQuery {
  fromNs: bigint;
  toNs: bigint;
  isDescending: boolean;
  /** The retention cutoff: earlier points have expired. */
  oldest: bigint | undefined;
}

/** A missing file opens as fully damaged. */
export function openFile(path: string, id: number, policy: number, generation: number, isSuspect = false): StoredFile {
  const file = new ChunkFile(id, path, true);
  if (isSuspect || isMarkedDamaged(path)) file.verify();
  const { entries } = file;
  let firstNs = 2n ** 63n;
  let lastNs = -firstNs;
  const months = new Set<number>();
  const eraRows = new Map<number, number>();
  for (const { era, start, end } of file.measurements().flatMap((measurement) => file.groups(measurement))) {
    let [first, last, rows] = [entries.firstNs(start), 0, eraRows.get(era) ?? 0];
    for (let at = start; at < end; at++) {
      first = Math.min(first, entries.firstNs(at));
      last = Math.max(last, entries.lastNs(at));
      rows += entries.rows(at);
    }
    eraRows.set(era, rows);
    for (let month = monthOf(era, first); month <= monthOf(era, last); month++) months.add(month);
    if (toTimeNs(era, first) < firstNs) firstNs = toTimeNs(era, first);
    if (toTimeNs(era, last) > lastNs) lastNs = toTimeNs(era, last);
  }
  return { file, policy, generation, rows: file.rows, firstNs, lastNs, months: [...months], eraRows };
}

function newBatch(): Batch {
  return {
    memory: { bytes: 0 },
    nextPosition: 0,
    appends: new Set(),
    unloggedRewrites: 0,
    generation: Number.POSITIVE_INFINITY,
    changes: [],
    tables: new Map(),
  };
}
