import type { Span } from '../../core/base/time/index.ts';
import type {
  ChangeList,
  ChangePage,
  ChangesRequest,
  RollupOutcome,
  RollupRequest,
  SettledLosses,
  StoreDays,
  WatchRequest,
  WatchResponse,
} from '../../core/clients/store-client/index.ts';
import type { EraseRequest, MoveStep, MoveStepRequest } from '../../core/history/index.ts';
import type { FieldType, FieldValue } from '../../core/inputs/line-protocol/index.ts';
import type { FencingToken, RollupLevel } from '../../core/protocol/index.ts';
import type { BodyRows } from './body-rows.ts';
import type { Run } from './columns.ts';
import type { Hole, SnapshotSource } from './snapshot-types.ts';

/** The storage interface used by the query language and the HTTP layer. */
export type { FieldType, FieldValue };

export interface Field {
  /** Index among the measurement's fields. */
  readonly id: number;
  readonly name: string;
  readonly type: FieldType;
}

export interface Series {
  /** Unique within its measurement. */
  readonly id: number;
  /** Measurement and sorted tags, escaped as in line protocol. */
  readonly key: string;
  /** Sorted by key. */
  readonly tags: Pick<ReadonlyMap<string, string>, 'get' | 'has'> & Iterable<[string, string]>;
}

export interface Measurement {
  readonly name: string;
  readonly fields: ReadonlyMap<string, Field>;
  /** Sorted by key. */
  series(): readonly Series[];
  find(key: string): Series | undefined;
  /**
   * A field's newest value, cached; only for local points. The search may stop at `fromNs`, to avoid scanning a whole series that
   * lacks the field.
   */
  newest?(series: Series, field: Field, fromNs: bigint): NewestValue | undefined;
  /** Set only for minute rollups: this measurement without the points that are computed from the readings on demand. */
  readonly stored?: Measurement;
  /** The hourly and minute rollups, longest buckets first. */
  rollups(): Rollup[];
  /**
   * One page of a series in scan order. Each row is the timestamp and one value or null per field; rows with none of the fields
   * are skipped. Start the next page after this page's last timestamp. An empty page is the end.
   */
  page(series: Series, fields: readonly Field[], range: ScanRange): ScanRow[];
  /**
   * The same points as columns, about 50 times faster for aggregates. Runs are read lazily, in scan order, and never overlap;
   * time always ascends within a run. Consume them before the store can change, or restart from the last timestamp.
   */
  runs(series: Series, range: Omit<ScanRange, 'rowsMax'>): Iterable<Run>;
  /** Store groups only: fetches these series from other stores, so that page() and runs() find them within the range. */
  fetch?(series: readonly Series[], fields: readonly Field[], range: ScanRange): Promise<void>;
  /** Describes the known damage in a range, for these series or all. Reading may find more. */
  warnings?(range: { fromNs: bigint; toNs: bigint }, series?: readonly Series[]): readonly string[];
  /** Counts the local rows without reading them. Overwritten, deleted and expired ones count until they are compacted. */
  indexedRows?(): number;
  release?(series: Series): void;
}

export type Progress = (done: number, total: number, what: string) => void;

export interface NewestValue {
  timeNs: bigint;
  value: FieldValue;
}

/** One rollup level of a measurement; see core/protocol/rollups.ts for its points. */
export interface Rollup {
  readonly level: RollupLevel;
  readonly bucketMs: number;
  readonly measurement: Measurement;
  /** Spans of whole buckets (ms) in which the rollups match the readings and neither has expired. */
  verified(): Span[];
  /** Whether damage was met since `rollups()` returned this. If so, discard what was read from it and ask `rollups()` again. */
  isOutdated(): boolean;
  /** Time spans whose rollups are written but not yet compared with the readings. */
  pending(): readonly Span[];
  /** Tracks changes in the span until endCheck or abandonCheck. One check at a time. */
  beginCheck(span: Span): void;
  endCheck(right: readonly Span[]): void;
  abandonCheck(): void;
}

export interface ScanRange {
  /** Both ends are inclusive. */
  fromNs: bigint;
  toNs: bigint;
  descending: boolean;
  rowsMax: number;
}

export type ScanRow = [timeNs: bigint, ...values: (FieldValue | null)[]];

export interface RetentionPolicy {
  readonly name: string;
  /** 0 keeps points forever. */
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
  /** Default: the database's default policy. */
  policy?: string | undefined;
  /** Line protocol. */
  body: Uint8Array;
  /** The same points pre-parsed, which saves parsing the body. */
  rows?: BodyRows | undefined;
  stampUnitNs: bigint;
  /** The writer's fencing token. Nothing is stored if a later token has been seen. */
  fence?: FencingToken | undefined;
  /** True for migrated or repaired data, which is exempt from the series and field limits. */
  isOld?: boolean;
}

/** The result of a write. Every point not reported here as malformed or dropped is stored and synced. */
export interface WriteOutcome {
  stored: number;
  /** Parse errors, worded as in InfluxDB. */
  malformed: string[];
  /** Rejected points, and the reason for the first. */
  dropped: number;
  dropReason?: string;
  /** The higher fencing token that blocked the write. */
  fencedBy?: number;
}

export interface EngineStats {
  databases: number;
  measurements: number;
  series: number;
  /** The largest of the three series counts that `seriesMax` limits separately: ordinary series, derived series and deletion marks. */
  seriesLimited?: number;
  pointsWritten: number;
  pointsDropped: number;
  /** Points dropped because their new series exceeded a cardinality limit. */
  pointsQuarantined: number;
  /** Log syncs; concurrent writes share one. */
  commits: number;
  /** Writes rejected for a stale fencing token since startup. */
  fenced: number;
  bytes: number;
  /** The chunk files' share of `bytes`. */
  chunkBytes: number;
  /** Memory used by points not yet flushed to chunk files. */
  headBytes: number;
  cacheBytes: number;
  /** Unreadable chunks and log records since startup. */
  damaged: number;
}

export interface Loss {
  /** A sentence that names the file and the lost data. */
  readonly text: string;
  /** The number of damaged chunks or log records. */
  readonly parts: number;
  /** The affected ranges, if known. */
  readonly extents: readonly LostExtent[] | undefined;
  /** Absent for lost log records, which no snapshot has. */
  holes?(): Hole[];
  /** Clears the loss once a replica has restored the points or an operator accepts it. Rejects with DISK_FULL or DISK_FAILED. */
  settle(): Promise<void>;
}

export interface LostExtent {
  database: string;
  policy: string;
  measurement: string;
  keys: readonly string[];
  /** Both ends are inclusive. */
  fromNs: bigint;
  toNs: bigint;
  /** The fewest points that this range must have for the loss to count as restored. */
  rowsMin: number;
}

export interface StoreDamage {
  /** Known data losses that no replica has restored and no operator has accepted, without what can be rebuilt. They survive a restart. */
  losses(): Loss[];
  /** The hours whose rollups may count lost readings, after adding `copied`, those of a store whose rollups this one has copied. */
  lostHours(database: string, copied: Span[], list: 'lost' | 'doubted'): Promise<Span[]>;
  settled(database: string): SettledLosses | undefined;
  /** Verifies the next chunks, about `bytesMax` of them. Returns true at the end of a pass over all files. */
  scrub(bytesMax: number): boolean;
  /** Rebuilds damaged rollups, rewrites the damaged files of which nothing is lost, and resolves with their paths. */
  repair(): Promise<string[]>;
}

export interface Maintenance {
  files: number;
  chunks: number;
  damaged: number;
  points: number;
  bytes: number;
}

export interface DaysRequest {
  database: string;
  policy?: string | undefined;
  measurement: string;
  isHashed: boolean;
  /** Only the days before this one are summarized. */
  nowMs: number;
  /** A cache key for `ownersOf`, which must change whenever series are assigned to different stores. */
  placement: string;
  ownersOf(series: Series): readonly string[];
  isAbandoned?(): boolean;
}

export interface StoreSpace {
  /** The disk's free space. It excludes the reserve, a file that sets space aside for use on a full disk. */
  freeBytes(): Promise<number>;
  /** On a full disk, releases enough of the reserve for one change of the site's settings. */
  release(): Promise<void>;
  /** Frees space on a low disk, and refills the reserve. Call it regularly, and soon after `onDeletion`. */
  maintain(): Promise<void>;
  onDeletion: (() => void) | undefined;
}

/**
 * A change is visible at once, and its promise resolves when it is durable. Promises reject with DISK_FULL, DISK_FAILED,
 * STORE_BUSY or LOG_CLOSED.
 */
export interface Engine {
  readonly damage: StoreDamage;
  readonly space: StoreSpace;
  readonly days: {
    read(request: DaysRequest): Promise<Pick<StoreDays, 'fromMs' | 'toMs' | 'unwrittenFromMs' | 'summaries'>>;
  };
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
  /** Deletes the series' points in an inclusive range, in every policy. Series left empty are dropped. */
  deleteRange(
    database: string,
    measurement: string,
    series: readonly Pick<Series, 'key'>[],
    fromNs: bigint,
    toNs: bigint,
  ): Promise<void>;
  /** Does one step of a deletion of single values from this store's own data. Resolves with where to continue, unless it is done. */
  erase(request: EraseRequest): Promise<number | undefined>;
  /** Does one step of moving a device's history to another name, in this store's own data. */
  move(request: MoveStepRequest): Promise<MoveStep>;
  write(request: WriteRequest): Promise<WriteOutcome>;
  /** Reads or updates the list of time ranges in which a meter's readings have changed, in this store's own data. */
  watch(request: WatchRequest): Promise<WatchResponse>;
  /** Lists or reads the readings that were written after a consumer's cursor, in this store's own data. */
  changes(request: ChangesRequest): Promise<ChangeList | ChangePage | undefined>;
  /** Removes expired files and returns the number of points removed. Queries hide expired points even before that. */
  expire(): Promise<number>;
  /** Updates the rollups of this store's own readings, and advances the database's expiry time. */
  rollUp(request: RollupRequest, progress?: Progress): Promise<RollupOutcome>;
  compact(): Promise<Maintenance>;
  check(): Promise<Maintenance>;
  /** Copies the store into a new folder that a store can start from. Rejects if the folder exists, or `keepBytes` would not stay free on the store's disk. */
  backup(directory: string, keepBytes?: number): Promise<Maintenance>;
  readonly snapshot: SnapshotSource;
  stats(): EngineStats;
  close(): Promise<void>;
}

/** The time ranges in which a watched meter's readings have changed, and the watcher's state, as stored in the log and the catalogue. */
export interface StoredWatch {
  tags: WatchRequest['tags'];
  changed: Span[];
  state?: string | undefined;
  /** The number of damaged chunks and log records in the store at the watcher's last `take` request. */
  lost?: number;
  /**
   * By retention policy id, the earliest time that was reported to the watcher as changed while already past the retention. Once the points
   * at that time expire, the range is reported as changed again.
   */
  overdueMs?: Record<string, number>;
}
