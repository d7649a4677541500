import type { FieldType, FieldValue } from '../../core/line-protocol/index.ts';
import type { FencingToken, RollupLevel } from '../../core/protocol/index.ts';
import type { RollupOutcome, RollupRequest } from '../../core/store-client/index.ts';
import type { Span } from '../../core/time/index.ts';
import type { BodyRows } from './body-rows.ts';
import type { Run } from './columns.ts';

/** What the query language and the HTTP side need of storage. */
export type { FieldType, FieldValue };

export interface Field {
  /** Its place among the measurement's fields. */
  readonly id: number;
  readonly name: string;
  readonly type: FieldType;
}

export interface Series {
  /** Within its measurement. */
  readonly id: number;
  /** Measurement and sorted tags, escaped as in line protocol. */
  readonly key: string;
  /** Sorted by key. */
  readonly tags: ReadonlyMap<string, string>;
}

export interface Measurement {
  readonly name: string;
  readonly fields: ReadonlyMap<string, Field>;
  /** In order of their keys. */
  series(): readonly Series[];
  find(key: string): Series | undefined;
  /**
   * The newest value of a field, without reading anything when it is asked for again; only of points that are in this process. What is older than
   * `fromNs` may be left out: a series without the field would be read to its beginning.
   */
  newest?(series: Series, field: Field, fromNs: bigint): NewestValue | undefined;
  /** What is kept of it by the hour and by the minute, the longest buckets first. */
  rollups(): Rollup[];
  /**
   * One page of a series in order of time (or from the newest, when descending): each row is the time stamp and then one
   * value per field, null where the point has none. Rows without any of the fields are left out. An empty page is the end;
   * the next page starts beyond the last stamp of this one.
   */
  page(series: Series, fields: readonly Field[], range: ScanRange): ScanRow[];
  /**
   * The same points as columns, which aggregates read some fifty times as fast: runs in order of time (the latest first, when
   * descending; within a run time always ascends), read from disk as they are asked for. A stamp is in one run only. Take
   * all of them before anything else may change the store, or ask again from where you were.
   */
  runs(series: Series, range: Omit<ScanRange, 'rowsMax'>): Iterable<Run>;
  /** Only where points are in other stores: has those of these series here, so that page() and runs() within the range find them. */
  fetch?(series: readonly Series[], fields: readonly Field[], range: ScanRange): Promise<void>;
  /** Sentences about the damage known so far in a range, of these series or of all. Reading may find more. */
  warnings?(range: { fromNs: bigint; toNs: bigint }, series?: readonly Series[]): readonly string[];
  /** Lets go of what was fetched of a series. */
  release?(series: Series): void;
}

export interface NewestValue {
  timeNs: bigint;
  value: FieldValue;
}

/** A measurement rolled up; core/protocol/rollups.ts says what its points look like. */
export interface Rollup {
  readonly level: RollupLevel;
  readonly bucketMs: number;
  readonly measurement: Measurement;
  /** Whole buckets, ms, whose points are what the readings come to, as long as both are kept. */
  verified(): Span[];
  /** What was written and not compared with the readings yet. */
  pending(): readonly Span[];
  /** From now until endCheck or abandonCheck, whatever changes in the span counts. One at a time. */
  beginCheck(span: Span): void;
  /** Tells of the buckets whose points are right. */
  endCheck(right: readonly Span[]): void;
  abandonCheck(): void;
}

export interface ScanRange {
  /** Both ends belong to the range. */
  fromNs: bigint;
  toNs: bigint;
  descending: boolean;
  rowsMax: number;
}

export type ScanRow = [timeNs: bigint, ...values: (FieldValue | null)[]];

export interface RetentionPolicy {
  readonly name: string;
  /** 0 keeps for ever. */
  readonly durationNs: bigint;
  readonly isDefault: boolean;
  measurement(name: string): Measurement | undefined;
  /** Sorted by name. */
  measurements(): Measurement[];
}

export interface Database {
  readonly name: string;
  readonly policies: readonly RetentionPolicy[];
  policy(name: string): RetentionPolicy | undefined;
  readonly defaultPolicy: RetentionPolicy | undefined;
}

export interface PolicyChange {
  durationNs?: bigint | undefined;
  isDefault?: boolean | undefined;
}

export interface WriteRequest {
  database: string;
  /** The database's default policy when left out. */
  policy?: string | undefined;
  /** Line protocol. */
  body: Uint8Array;
  /** The same points as numbers, which spares parsing the body. */
  rows?: BodyRows | undefined;
  /** What one unit of a stamp is, in ns. */
  stampUnitNs: bigint;
  /** In whose name the points are written; nothing of them is stored when a later holder has written before. */
  fence?: FencingToken | undefined;
  /** What the store has had before, in another form: no limit keeps it out. */
  isOld?: boolean;
}

/** What became of one write. Everything that is not named here is stored and synced. */
export interface WriteOutcome {
  stored: number;
  /** Lines that could not be parsed, in InfluxDB's words. */
  malformed: string[];
  /** Points that were refused, and why the first of them was. */
  dropped: number;
  dropReason?: string;
  /** The greater token that was seen before, because of which nothing was stored. */
  fencedBy?: number;
}

export interface EngineStats {
  databases: number;
  measurements: number;
  series: number;
  pointsWritten: number;
  pointsDropped: number;
  /** Of those dropped, the ones of new series beyond a limit. */
  pointsQuarantined: number;
  /** Syncs of the log; writes that come together share one. */
  commits: number;
  /** Writes that were refused for an older token, since the start. */
  fenced: number;
  /** Of the files on disk. */
  bytes: number;
  /** Of those, the files of packed points. */
  chunkBytes: number;
  /** Points that are in memory and in the log only, with what they take. */
  headBytes: number;
  cacheBytes: number;
  /** Parts of the files or the log that could not be read, since the start. */
  damaged: number;
}

/** Points that the store had and cannot read. */
export interface Loss {
  /** The file and what is lost, as a sentence. */
  readonly text: string;
  /** Damaged chunks or log records. */
  readonly parts: number;
  /** Where the points were; undefined when that is unknown. */
  readonly extents: readonly LostExtent[] | undefined;
  /** Ends the loss, because it is healed or accepted. Rejects with DISK_FULL, DISK_FAILED. */
  settle(): Promise<void>;
}

export interface LostExtent {
  database: string;
  policy: string;
  measurement: string;
  keys: readonly string[];
  /** Both ends belong to it. */
  fromNs: bigint;
  toNs: bigint;
  /** It has at least so many points once it is healed. */
  rowsMin: number;
}

export interface StoreDamage {
  /** What is known to be lost, and neither healed nor accepted. It is found again after a restart. */
  losses(): Loss[];
  /** Verifies the next chunks, about `bytesMax` of them. Returns true at the end of a pass over all files. */
  scrub(bytesMax: number): boolean;
  /** Rewrites the files whose faults have cost nothing, and resolves with their paths. */
  repair(): Promise<string[]>;
}

export interface Maintenance {
  files: number;
  chunks: number;
  damaged: number;
  points: number;
  bytes: number;
}

/**
 * A change can be seen at once, and its promise resolves when it is durable. Promises reject with DISK_FULL, DISK_FAILED,
 * STORE_BUSY or LOG_CLOSED.
 */
export interface Engine {
  readonly damage: StoreDamage;
  /** Sorted by name. */
  databases(): Database[];
  database(name: string): Database | undefined;
  createDatabase(name: string): Promise<void>;
  dropDatabase(name: string): Promise<void>;
  createPolicy(database: string, name: string, change: PolicyChange): Promise<void>;
  alterPolicy(database: string, name: string, change: PolicyChange): Promise<void>;
  dropPolicy(database: string, name: string): Promise<void>;
  dropMeasurement(database: string, name: string): Promise<void>;
  dropSeries(database: string, measurement: string, series: readonly Pick<Series, 'key'>[]): Promise<void>;
  /**
   * Deletes the points of the series between two stamps, both included, in every policy. A series that has none left goes
   * too.
   */
  deleteRange(
    database: string,
    measurement: string,
    series: readonly Pick<Series, 'key'>[],
    fromNs: bigint,
    toNs: bigint,
  ): Promise<void>;
  write(request: WriteRequest): Promise<WriteOutcome>;
  /** Removes files of which nothing is within retention; says how many points went. Points are hidden once they are too old. */
  expire(): Promise<number>;
  /** Brings the rollups of this store's own readings up to date, and moves the time by which the database expires points. */
  rollUp(request: RollupRequest): Promise<RollupOutcome>;
  /** Packs what is in memory and merges the files. */
  compact(): Promise<Maintenance>;
  /** Reads every chunk, and says how many are damaged. */
  check(): Promise<Maintenance>;
  /** Copies the store as it is now into a new folder, which a store can be started on. Rejects when the folder is there. */
  backup(directory: string): Promise<Maintenance>;
  stats(): EngineStats;
  close(): Promise<void>;
}
