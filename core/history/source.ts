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
  /** The preferred number of values per page. Only a source that splits the store's responses into pages itself follows it. */
  pageValues?: number;
  /** Replaces the default conversion of one field's times and values into pages of rows. Only sources that read binary columns call it. */
  pack?(timesMs: Float64Array, values: Float64Array): Iterable<PackedRow[]>;
}

/** A page has about this many values, which limits an export's memory and how long it blocks the event loop. */
export const PAGE_VALUES = 2_000;
/**
 * The number of time buckets in a page of aggregated rows. Even with one-hour buckets and several readings a second, a page's query stays
 * below the store's `queryPointsMax`.
 */
export const PAGE_STEPS = 1_000;
export const READING = MEASUREMENTS.reading;

/** One site's stored readings. Methods reject as those of EngineReader do. */
export interface Source {
  readonly hasRollups: boolean;
  /** Selects the summaries that `summariesOf` skips. */
  omits?(summary: Summary): boolean;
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
  /**
   * Pages of rows with the minimum, maximum, sum, count and last value of each `stepMs` interval, if the store can compute them. A row may
   * have one more column: the highest number of readings in any one minute.
   */
  steps?(scan: Scan, stepMs: number): AsyncGenerator<FieldRow[]>;
}

/** A source that can also list all fields, find the devices that have a field, and summarize readings by day. */
export interface SurveySource extends Source {
  /** The fields of all devices; it may include those of other sites. */
  fieldNames(): Promise<string[]>;
  /** The devices that have numbers in a field. It may omit those that have none in `range`. */
  devicesWith(field: string, range?: TimeRange): Promise<string[]>;
  /** Pages of rows with the minimum, maximum, sum, count and last value of each UTC day. */
  days(scan: Scan): AsyncGenerator<FieldRow[]>;
}
