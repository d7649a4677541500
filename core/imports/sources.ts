import { crc32 } from 'node:zlib';
import {
  epochUnit,
  type FileReport,
  headOf,
  NS_PER_UNIT,
  type Precision,
  type TableRow,
  type TextFile,
} from '../inputs/data-files/index.ts';
import { encodeLine, encodeSeries } from '../inputs/line-protocol/encode.ts';
import { isProbe, MEASUREMENTS, type Point, textField } from '../protocol/index.ts';
import { RecentTimestamps } from './recent-timestamps.ts';

export type ImportFormat = 'csv' | 'line-protocol';

const SAMPLE_LINES = 100;
const POINT = /^\s*(?:[^ \\]|\\.)+ +(?:[^ =,\\]|\\.)+=[-+.\d"tf]/i;
const FIELD = /((?:[^ ,=\\\n]|\\.)+)=("(?:[^"\\]|\\.)*"|[^ ,"\n]+)/gs;
const READING = new RegExp(String.raw`^(reading,(?:[^ \\\n]|\\.)* +)(${FIELD.source}(?:,${FIELD.source})*)`, 'gms');
/** The years 2000 to 2100. A timestamp that falls in this range in another unit is taken to be in that unit, not nanoseconds. */
const PLAUSIBLE_NS = { min: 946_684_800n * NS_PER_UNIT.s, max: 4_102_444_800n * NS_PER_UNIT.s };
/** Repeated timestamps are recognized within at least this many rows. */
const RECENT_ROWS = 250_000;

/** Throws FILE_INVALID for JSON. */
export async function formatOf(file: TextFile): Promise<ImportFormat> {
  const head = await headOf(file, SAMPLE_LINES);
  const lines = head.filter((line) => /^\s*[^#\s]/.test(line)).map((line) => line.slice(0, 4_096));
  if (/^\s*(\{\s*("|$)|\[\s*(\{|$))/.test(lines[0] ?? ''))
    throw file.report.error('this is JSON; convert it to CSV or line protocol');
  if (/\.[ct]sv(\.gz)?$/i.test(file.report.name) && !POINT.test(lines[0] ?? '')) return 'csv';
  const isExport = head.some((line) => /^# ?(DDL|DML|CONTEXT-)/.test(line));
  const isTable =
    lines.length > 0 && !/\.lp(\.gz)?$/i.test(file.report.name) && !lines.some((line) => POINT.test(line));
  return isTable && !isExport ? 'csv' : 'line-protocol';
}

export class TimestampScaler {
  untimed = 0;
  readonly #report: FileReport;
  readonly #precision: Precision | undefined;

  constructor(report: FileReport, precision: Precision | undefined) {
    this.#report = report;
    this.#precision = precision;
  }

  /** Converts the timestamp in a point's last line to ns. Exports are converted only with --precision, so that they restore exactly. */
  scale(text: string, line: number, isExport: boolean): string {
    const start = text.lastIndexOf(' ') + 1;
    const digits = text.slice(start);
    if (!/^-?\d{1,19}$/.test(digits)) {
      if (!/[="]/.test(digits)) return text;
      this.untimed++;
      this.#report.warn(
        'no timestamp: such lines share the instant of the import, and those of one series overwrite each other',
        line,
      );
      return text;
    }
    if (this.#precision !== undefined) return `${text.slice(0, start)}${BigInt(digits) * NS_PER_UNIT[this.#precision]}`;
    const unit = epochUnit(Math.abs(Number(digits)));
    if (unit === 'ns') return text;
    const timeNs = BigInt(digits) * NS_PER_UNIT[unit];
    const isScaled = !isExport && timeNs >= PLAUSIBLE_NS.min && timeNs < PLAUSIBLE_NS.max;
    this.#report.warn(
      `the timestamp was read in ${isScaled ? unit : 'ns, which is around 1970'}; ${this.#report.option('precision')} overrides this`,
      line,
      digits,
    );
    return isScaled ? `${text.slice(0, start)}${timeNs}` : text;
  }
}

/**
 * Converts imported fields to the types that gateways write: integers and booleans become floats, and strings move to `NAME_text`. InfluxDB
 * fixes a field's type at its first value, so importing another type would make it reject later live readings.
 */
export function withLiveTypes(lines: string): string {
  const convert = (field: string, name: string, value: string): string => {
    if (/^(?:seq|boot|tq)$|_text$/.test(name)) return field;
    if (value.startsWith('"')) return `${textField(name)}=${value}`;
    return `${name}=${/^(?:t|true|f|false)$/i.test(value) ? Number(/^t/i.test(value)) : value.replace(/(?<=\d)[iu]$/, '')}`;
  };
  return lines.replace(READING, (_, key: string, fields: string) => key + fields.replace(FIELD, convert));
}

/** Rows as the points that a gateway would write, in line protocol. Adds each device to `devices`. */
export async function* pointLines(
  batches: AsyncIterable<Iterable<TableRow>>,
  { site, report, devices }: { site: string; report: FileReport; devices: Set<string> },
): AsyncGenerator<string[]> {
  const timestamps = new RecentTimestamps(RECENT_ROWS);
  /**
   * Detects repeated rows. The key is the timestamp plus a short checksum of the row, so keys mostly stay in time order, and
   * RecentTimestamps stores ordered keys in less memory.
   */
  const contents = new RecentTimestamps(RECENT_ROWS);
  const lastNs = new Map<string, bigint>();
  const starts = new Map<string, ReturnType<typeof encodeSeries>>();
  const startOf = (device: string): ReturnType<typeof encodeSeries> => {
    const measurement = isProbe(device) ? MEASUREMENTS.probe : MEASUREMENTS.reading;
    const start = encodeSeries({ measurement, tags: { device, site } });
    starts.set(device, start);
    return start;
  };
  for await (const rows of batches) {
    const lines: string[] = [];
    for (const { line, timeNs, device, series, values } of rows) {
      const start = starts.get(device) ?? startOf(device);
      const encoded = encodeLine(start, { fields: fieldsOf(values), timeNs });
      if (typeof encoded !== 'string') {
        report.skip('a row that cannot be stored', line, encoded.fault);
        continue;
      }
      devices.add(device);
      const key = series === '' ? device : `${device} ${series}`;
      const repeats = timestamps.count(key, timeNs);
      const isSeen = contents.count(key, timeNs + BigInt(crc32(encoded) >>> 8)) > 0;
      // Skips a repeated row, as from overlapping downloads, since sums would count its values twice. Consecutive equal rows are kept,
      // since a logger may write several rows with one timestamp.
      const isDuplicate = repeats > 0 && isSeen && lastNs.get(key) !== timeNs;
      if (isDuplicate) {
        lastNs.delete(key);
        report.warn('a row that repeats an earlier one was stored once', line);
        continue;
      }
      lastNs.set(key, timeNs);
      if (repeats > 0)
        report.warn(
          `a repeated timestamp was moved by 1 ns to keep the row, so sums count both; for several devices, set ${report.option('deviceColumn')}`,
          line,
        );
      lines.push(repeats === 0 ? encoded : encoded.replace(/-?\d+(?=\n?$)/, String(timeNs + BigInt(repeats))));
    }
    yield lines;
  }
}

/** A row's fields, without `tq`: `lattice status` counts the points that have it, and imported ones must not hide a loss. */
function fieldsOf(values: TableRow['values']): Point['fields'] {
  const fields: Point['fields'] = {};
  for (const name in values) {
    const value = values[name];
    if (typeof value === 'string') fields[textField(name)] = value;
    else if (name !== 'tq') fields[name] = Number(value);
  }
  return fields;
}
