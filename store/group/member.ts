import type { Column, FieldType, WriteOutcome, WriteRequest } from '../engine/index.ts';
import type { EndPoint, VectorWindow } from '../influxql/index.ts';

/** A measurement in one policy of a database. */
export interface Place {
  database: string;
  policy: string;
  measurement: string;
}

/** What a store has, without its series and points. */
export interface Schema {
  databases: { name: string; policies: PolicySchema[] }[];
  /** See completeness.ts. */
  completeness: number;
  /** How long it has run. */
  uptimeMs: number;
  /** Names of stores that lack readings, as gateways have told this one, and its own while it is damaged. */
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
  /** Changes when series come or go. */
  version: string;
}

/** In order of their keys; the ids are those of the store that has them. */
export interface SeriesList {
  ids: readonly number[];
  keys: readonly string[];
}

/** Which series of a place, by the ids of the store that is asked, and from when to when; both ends belong to it. */
export interface Selection extends Place {
  series: readonly number[];
  fromNs: bigint;
  toNs: bigint;
}

export interface ColumnsRequest extends Selection {
  fields: readonly string[];
  isDescending: boolean;
  /** Of each series, the first so many that have one of the fields; all when left out. */
  rowsMax?: number | undefined;
  /** Of the answer. */
  bytesMax: number;
}

/** Points of one series in one era, in order of time, with a column for each field that was asked for. */
export interface Piece {
  era: number;
  timesNs: Float64Array;
  columns: (Column | undefined)[];
}

export interface SeriesPoints {
  /** In order of time. */
  pieces: Piece[];
  /** There are more than the rows that were asked for. */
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
  /** Series that are folded together. */
  lists: readonly (readonly number[])[];
}

export interface FoldsAnswer {
  rows: number;
  /** For each list and each function its windows; undefined when it takes the points. */
  windows: VectorWindow[][][] | undefined;
}

export interface EndsRequest extends Selection {
  field: string;
  isLast: boolean;
}

/** What changes more than points. Changes that were made before change nothing. */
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

/** Told of damage within what was read. */
export type Warn = (text: string) => void;

/**
 * A store of a group, as the one sees it that was asked: itself, or another over HTTP. What is not there any more is left out of the
 * answers. Calls reject with STORE_MEMBER_AWAY when the store does not answer, else with what it says.
 */
export interface Member {
  readonly name: string;
  /** Asked with patience, a store that has too much to do is not taken for one that is away. */
  schema(isPatient?: boolean): Promise<Schema>;
  series(place: Place): Promise<SeriesList>;
  /** In the order of the series in the request. */
  columns(request: ColumnsRequest, warn: Warn): Promise<SeriesPoints[]>;
  folds(request: FoldsRequest, warn: Warn): Promise<FoldsAnswer>;
  ends(request: EndsRequest, warn: Warn): Promise<(EndPoint | undefined)[]>;
  change(change: GroupChange): Promise<void>;
  write(request: WriteRequest): Promise<WriteOutcome>;
  close(): void;
}
