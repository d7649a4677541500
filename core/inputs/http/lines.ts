import { LatticeError } from '../../base/errors/index.ts';
import {
  fieldName,
  MEASUREMENTS,
  PAYLOAD_LIMITS,
  parseTimestamp,
  parseValue,
  READING_LIMITS,
} from '../../protocol/index.ts';
import type { JsonObject } from '../decoder.ts';
import { newLine, type ParsedLine, parseLineAt, parseSeriesKey } from '../line-protocol/index.ts';
import type { Upload } from './messages.ts';
import { isSecret, payloadOf } from './messages.ts';

/** Nanoseconds per unit, by the `precision` of InfluxDB 1 and 2. */
// biome-ignore format: a table
const PRECISIONS = new Map([
  ['n', 1n], ['ns', 1n], ['u', 1_000n], ['us', 1_000n], ['µs', 1_000n], ['ms', 1_000_000n], ['s', 1_000_000_000n],
  ['m', 60_000_000_000n], ['h', 3_600_000_000_000n],
]);
/** A series key, then the first field. A measurement has no `=`, which distinguishes it from `t=21.5 h=48`. */
const FIRST_LINE = /^(?:\\.|[^\\\s,={["#])(?:\\.|[^\\\s,=])*(?:,(?:\\.|[^\\\s])+)? +(?:\\.|[^\\\s=])+=/;
/** For one request. With the limit on a prefix's length, it bounds the size of the converted body. */
const VALUES_MAX = 100_000;
const BOM = Buffer.from('\ufeff');

export function isLineProtocol(body: Buffer): boolean {
  const lines = body.toString('utf8', 0, READING_LIMITS.payloadBytesMax).split('\n');
  return FIRST_LINE.test(lines.find((line) => /^\s*[^#\s]/.test(line))?.trim() ?? '');
}

/** Converts InfluxDB line protocol to as few `state` payloads as their size limit allows. One invalid line rejects all. */
export function linePayloads(upload: Upload): Buffer[] {
  const batches: string[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const reading of readingsOf(upload)) {
    const payload = payloadOf(reading);
    bytes += payload.length + 1;
    if (bytes >= READING_LIMITS.payloadBytesMax) {
      batches.push([]);
      bytes = payload.length + 1;
    }
    batches.at(-1)?.push(payload.toString());
  }
  return batches.map((batch) => Buffer.from(batch.length === 1 ? batch.join() : `[${batch.join()}]`));
}

/** Lines with one timestamp become one reading, until a field repeats or the reading is full. */
function readingsOf(upload: Upload): JsonObject[] {
  const readings: JsonObject[] = [];
  const open = new Map<number | undefined, { reading: JsonObject; size: number }>();
  const add = ({ measurement, tags, fields: sent, ts }: Point): undefined => {
    // As in an input rule, the measurement and tags prefix the field names, so that two series never merge.
    const levels = [measurement, ...tags.values()].filter(
      (each) => each !== upload.device && each !== MEASUREMENTS.reading,
    );
    const prefix = levels.length === 0 ? [] : [fieldName(levels.join('.'))];
    const fields = sent.map(([name, value]) => {
      const path = name === 'value' && prefix.length > 0 ? prefix : [...prefix, name];
      return [path.join('.'), value] as const;
    });
    let entry = open.get(ts);
    const isTaken = ([name]: readonly [string, unknown]): boolean => entry?.reading[name] !== undefined;
    if (entry === undefined || entry.size + fields.length > PAYLOAD_LIMITS.fieldsMax || fields.some(isTaken)) {
      entry = { reading: Object.assign(Object.create(null), { ts }), size: 0 };
      open.set(ts, entry);
      readings.push(entry.reading);
    }
    for (const [name, value] of fields) entry.reading[name === 'ts' ? 'ts.value' : name] = value;
    entry.size += fields.length;
  };
  readPoints(upload, add, (fault) => {
    throw new LatticeError('READING_SCHEMA', fault);
  });
  return readings;
}

/** One line, without secret tags and fields. `ts` is in Unix ms. */
export interface Point {
  measurement: string;
  tags: ReadonlyMap<string, string>;
  fields: [name: string, value: unknown][];
  ts: number | undefined;
}

/** Passes each valid line to `use`, which may return a reason to refuse it. Throws if the whole request is invalid. */
export function readPoints(
  { body: sent, query, receivedMs }: Upload,
  use: (point: Point) => string | undefined,
  onFault: (fault: string) => void,
): void {
  const body = sent.subarray(sent.subarray(0, BOM.length).equals(BOM) ? BOM.length : 0);
  const precision = new URLSearchParams(query).get('precision') || undefined;
  const unitNs = PRECISIONS.get(precision ?? '');
  if (precision !== undefined && unitNs === undefined)
    throw new LatticeError('READING_SCHEMA', 'The precision must be ns, us, ms, s, m or h.');
  let valueCount = 0;
  const add = ({ key, names, values, stamp }: ParsedLine): string | undefined => {
    const series = parseSeriesKey(key);
    if (typeof series === 'string') return series;
    valueCount += names.length;
    if (valueCount > VALUES_MAX)
      throw new LatticeError('READING_TOO_LARGE', `The body has more than ${VALUES_MAX} values.`);
    const ts = stamp === undefined ? undefined : timeOf(stamp, unitNs);
    if (ts !== undefined && !(ts >= READING_LIMITS.pastWallMs && ts <= receivedMs + READING_LIMITS.futureMsMax))
      return `the timestamp is ${ts < READING_LIMITS.pastWallMs ? 'before 2000' : 'in the future'}; check the clock and ?precision=`;
    const tags = new Map([...series.tags].filter(([name]) => !isSecret(name)));
    const fields = names.flatMap((name, at): Point['fields'] =>
      isSecret(name) ? [] : [[name, typeof values[at] === 'bigint' ? parseValue(values[at]) : values[at]]],
    );
    return use({ measurement: series.measurement, tags, fields, ts });
  };
  const line: ParsedLine = { ...newLine(), readsUnsigned: true };
  for (let at = 0, number = 1; at < body.length; number++) {
    if (number > PAYLOAD_LIMITS.readingsMax)
      throw new LatticeError('READING_TOO_LARGE', `The body has more than ${PAYLOAD_LIMITS.readingsMax} lines.`);
    // Omit the quoted line, which may hold a secret.
    const malformed = (message: string): void =>
      onFault(`Line ${number}: ${message.slice(message.lastIndexOf("': ") + 3).slice(0, 200)}.`);
    at = parseLineAt(body, at, line, { line: add, malformed, checksUtf8: true });
  }
}

/** Unix ms. Without a precision, the size of the number gives its unit. */
function timeOf(stamp: bigint, unitNs: bigint | undefined): number {
  return unitNs === undefined ? (parseTimestamp(stamp, 'UTC') ?? Number.NaN) : Number((stamp * unitNs) / 1_000_000n);
}
