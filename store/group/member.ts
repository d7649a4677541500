import type { Span } from '../../core/base/time/index.ts';
import type { Column, FieldType, WriteOutcome, WriteRequest } from '../engine/index.ts';
import type { EndPoint, VectorWindow } from '../influxql/index.ts';

export interface Place {
  database: string;
  policy: string;
  measurement: string;
}

export interface Schema {
  databases: { name: string; policies: PolicySchema[] }[];
  completeness: number;
  uptimeMs: number;
  /** Stores that gateways report as lacking readings, plus this store while it is damaged. */
  behind: string[];
}

export interface PolicySchema {
  name: string;
  durationNs: bigint;
  isDefault: boolean;
  measurements: MeasurementSchema[];
}

export interface MeasurementSchema {
  name: string;
  fields: [name: string, type: FieldType][];
  /** Changes when series are added or dropped. */
  version: string;
  /** The hours whose rollups are known to match the readings; see `matchedHours`. */
  matched: Span[];
}

/** Sorted by key. The ids are local to the responding store. */
export interface SeriesList {
  ids: readonly number[];
  keys: readonly string[];
}

/** Series, by the queried store's ids, and an inclusive time range. */
export interface Selection extends Place {
  series: readonly number[];
  fromNs: bigint;
  toNs: bigint;
}

export interface ColumnsRequest extends Selection {
  fields: readonly string[];
  isDescending: boolean;
  /** Per series, counting rows that have any of the fields. Default: no limit. */
  rowsMax?: number | undefined;
  bytesMax: number;
}

/** One series' points in one era (eight-week time partition), in time order, with a column per requested field. */
export interface Piece {
  era: number;
  timesNs: Float64Array;
  columns: (Column | undefined)[];
}

export interface SeriesPoints {
  /** In time order. */
  pieces: Piece[];
  /** True if the points were truncated at the request's `rowsMax`. */
  isCut: boolean;
}

export interface FoldCall {
  name: string;
  field: string;
  type: FieldType;
  size: number;
}

export interface FoldsRequest extends Omit<Selection, 'series'> {
  calls: readonly FoldCall[];
  grid?: { lengthNs: bigint; offsetNs: bigint } | undefined;
  /** The series of each list are aggregated together. */
  lists: readonly (readonly number[])[];
}

export interface FoldsAnswer {
  rows: number;
  /** Indexed by list, then by function; undefined if the raw points are needed instead. */
  windows: VectorWindow[][][] | undefined;
}

export interface EndsRequest extends Selection {
  field: string;
  isLast: boolean;
}

/** An idempotent schema change or deletion. */
export type GroupChange =
  | { type: 'createDatabase' | 'dropDatabase'; name: string }
  | {
      type: 'createPolicy' | 'alterPolicy';
      database: string;
      name: string;
      durationNs?: bigint | undefined;
      isDefault?: boolean | undefined;
    }
  | { type: 'dropPolicy' | 'dropMeasurement'; database: string; name: string }
  | { type: 'dropSeries'; database: string; measurement: string; keys: readonly string[] }
  | {
      type: 'deleteRange';
      database: string;
      measurement: string;
      keys: readonly string[];
      fromNs: bigint;
      toNs: bigint;
    };

export type Warn = (text: string) => void;

/**
 * A store of the group as the coordinator sees it: itself, or a peer over HTTP. Responses omit dropped series. Calls reject with
 * STORE_MEMBER_AWAY if the store is unreachable, otherwise with its error.
 */
export interface Member {
  readonly name: string;
  /** `allowsSlow` uses a longer timeout, so that a busy store is not considered down. */
  schema(allowsSlow?: boolean): Promise<Schema>;
  series(place: Place): Promise<SeriesList>;
  /** Results are in the order of the request's series. */
  columns(request: ColumnsRequest, warn: Warn): Promise<SeriesPoints[]>;
  folds(request: FoldsRequest, warn: Warn): Promise<FoldsAnswer>;
  ends(request: EndsRequest, warn: Warn): Promise<(EndPoint | undefined)[]>;
  change(change: GroupChange): Promise<void>;
  write(request: WriteRequest): Promise<WriteOutcome>;
  close(): void;
}
