import { MEASUREMENTS, type RollupLevel } from '../protocol/index.ts';
import type { Summary } from './aggregate.ts';
import type { TimeRange } from './selection.ts';

/** A timestamp in epoch ms, then a value for each field. */
export type FieldRow = [timeMs: number, ...values: (number | string | boolean | null)[]];
export type PackedRow = FieldRow & Pick<Summary, 'steady'>;

/** Fields of one device in a time range, from the rollups of `level` or else from raw readings. */
export interface Scan extends TimeRange {
  device: string;
  fields: readonly string[];
  level?: RollupLevel | undefined;
  /** Asks for pages of this many values, where that takes no further requests. */
  pageValues?: number;
  /** Builds the pages of rows for a single field, if the source can read that field as a binary column. */
  pack?(timesMs: Float64Array, values: Float64Array): Iterable<PackedRow[]>;
}

/** A page has about this many values, which limits an export's memory and how long it blocks the event loop. */
export const PAGE_VALUES = 2_000;
/** A page spans this many steps. Even at several readings a second, this many hours stay below the store's `queryPointsMax`. */
export const PAGE_STEPS = 1_000;
export const READING = MEASUREMENTS.reading;

/** One site's stored readings. Methods reject as those of EngineReader do. */
export interface Source {
  readonly hasRollups: boolean;
  devices(): Promise<string[]>;
  /** Each field that the device has ever had, and whether it is numeric. With `only`, fields not listed there may be omitted. */
  fields(device: string, only?: readonly string[]): Promise<Map<string, boolean>>;
  /** `fields` for one or more devices in one query, if the store can do that. */
  fieldsOfEach?(devices: readonly string[]): Promise<Map<string, Map<string, boolean>>>;
  /** Pages of rows, oldest first. */
  rows(scan: Scan): AsyncGenerator<FieldRow[]>;
  firstMs(scan: Scan): Promise<number | undefined>;
  /** The time of the last value above zero, or of the last value if the store cannot filter. */
  lastPositiveMs(scan: Scan): Promise<number | undefined>;
  /** Pages of minimum, maximum, sum, count and last value for each step, if the store can compute them. `peakCount` may follow. */
  steps?(scan: Scan, stepMs: number): AsyncGenerator<FieldRow[]>;
}

/** A source that can also be searched for counters, and for the days on which their readings changed. */
export interface SurveySource extends Source {
  /** The fields of all devices; it may include those of other sites. */
  fieldNames(): Promise<string[]>;
  /** The devices that have numbers in a field. It may omit those that have none in `range`. */
  devicesWith(field: string, range?: TimeRange): Promise<string[]>;
  /** As `steps`, for each UTC day. */
  days(scan: Scan): AsyncGenerator<FieldRow[]>;
}
