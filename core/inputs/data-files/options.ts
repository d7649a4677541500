import type { InfluxSeries, SeriesTarget } from './influx-series.ts';

export const NS_PER_UNIT = {
  ns: 1n,
  us: 1_000n,
  ms: 1_000_000n,
  s: 1_000_000_000n,
  m: 60_000_000_000n,
  h: 3_600_000_000_000n,
} as const;
export type Precision = keyof typeof NS_PER_UNIT;
export const PRECISIONS = Object.keys(NS_PER_UNIT) as Precision[];
export const DATE_FORMATS = ['dmy', 'mdy', 'ymd', 'serial'] as const;
export const DECIMAL_MARKS = ['point', 'comma'] as const;
export type DecimalMark = (typeof DECIMAL_MARKS)[number];

/** Options that resolve a file's ambiguities. An omitted option is detected from the content. */
export interface FileOptions {
  /** Never detected: without it or a byte order mark, the file must be UTF-8. */
  encoding?: string | undefined;
  separator?: string | undefined;
  decimal?: DecimalMark | undefined;
  dateFormat?: (typeof DATE_FORMATS)[number] | undefined;
  precision?: Precision | undefined;
  timeZone?: string | undefined;
  timeColumn?: string | undefined;
  deviceColumn?: string | undefined;
  metricColumn?: string | undefined;
  missing?: readonly string[] | undefined;
  /** Each entry is `COLUMN=NAME`. */
  rename?: readonly string[] | undefined;
  /** Each entry is `COLUMN=UNIT`. */
  unit?: readonly string[] | undefined;
  drop?: readonly string[] | undefined;
  /** Keeps headings as field names; only an exact metric name is recognized as a quantity. */
  keepNames?: boolean | undefined;
  /** Names an InfluxDB series that was recorded from MQTT as the device's own reports are named. `value` is one of its values. */
  liveTarget?: ((series: InfluxSeries, value?: number) => SeriesTarget | undefined) | undefined;
  /**
   * For tables whose headings are the end times of intervals: timestamps each value at its interval's end instead of its start. Set it for
   * instantaneous measurements, as opposed to totals over the interval.
   */
  isInstant?: boolean;
  /** Reads the rows as one series, even if a column or repeated timestamps suggest several. */
  oneSeries?: boolean | undefined;
}
