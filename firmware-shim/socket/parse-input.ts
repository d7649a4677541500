import { LatticeError } from '../../core/base/errors/index.ts';
import { newLine, parseLineAt } from '../../core/inputs/line-protocol/index.ts';
import {
  assertPayloadSize,
  checkStamp,
  declarationOf,
  declaring,
  decodeState,
  encodeReading,
  excerptOf,
  type FieldIssue,
  isMetricName,
  type LineFormat,
  type NormalReading,
  parsePrinted,
  parseReading,
  READING_LIMITS,
  type StatedValues,
  valuesOf,
} from '../../core/protocol/index.ts';

/*
 * Local input is whatever a state topic takes, a printed line (core/protocol/payload/printed.ts), or InfluxDB line protocol:
 *
 *     temperature value=21.5                                field `value` is the measurement itself
 *     reading temperature=21.5,humidity=40                  measurement `reading`: fields are the metrics
 *     bme280 temperature=21.5 1763800000000000000           otherwise measurement and field: bme280_temperature
 *     temperature,room=kitchen value=21.5                   tag values follow the measurement: temperature_kitchen
 *
 * Tags are in key order, without `host`. Invalid characters become underscores. Readings always belong to the shim's device, so
 * seq and boot are ignored.
 */

const NS_PER_MS = 1_000_000n;
const PLAIN_MEASUREMENT = 'reading';
const PLAIN_FIELD = 'value';
/** Not `[INFO] text`, nor a quoted cell. */
const JSON_START = /^(?:"?\{|\[\s*\{)/;
const JSON_LIST = /^\[[-+\d\s.,e]*\]$/;
/** Matches `temp=21.5 hum=40`, whose first pair would be valid as a measurement. */
const STARTS_WITH_PAIR = /^(?:\\.|[^\\, ])*?(?:=|:-?\d+[.,]\d)/;
/** Quoted strings, and the unsigned integers and plus signs that InfluxDB 1 lacks. */
const FIELD_VALUE = /"(?:\\.|[^"\\])*"|(?<!\\)=\+?(-?[\d.]+)(?:u(?=[, ]|$))?/g;

/** Normalises a line, or JSON of any shape. `latestMs` is now. Throws LINE_PROTOCOL, SOCKET_INPUT or one of the READING_ codes. */
export function readingsOf(text: string, latestMs: number, format: LineFormat = {}): NormalReading[] {
  return normalise(payloadOf(text, latestMs, format).json, latestMs);
}

/** As `readingsOf`, but an invalid field refuses the whole line, since a program on the socket can act on the response. */
export function parseInput(line: string, latestMs: number): { values: StatedValues; tsMs: number | undefined }[] {
  const { json, isPrinted } = payloadOf(line, latestMs, {});
  const readings = normalise(json, latestMs);
  const issue = readings.flatMap(({ issues = [] }) => issues).find(({ field }) => !/^(?:seq|boot|tq)$/.test(field));
  if (issue !== undefined) return [unchanged(json, latestMs, issue)];
  return readings.map((reading) => {
    // A gateway stores a quoted value both parsed and as text, so it needs the original.
    const values = declaring({ ...valuesOf(reading), ...(isPrinted ? {} : reading.texts) }, declarationOf(reading));
    assertPayloadSize(Buffer.from(encodeReading({ ...reading, metrics: values })));
    return { values, tsMs: reading.tsMs };
  });
}

/** Flat JSON is valid in spite of an issue, which the gateway then reports. */
function unchanged(json: string, latestMs: number, { field, reason }: FieldIssue) {
  try {
    const reading = parseReading(Buffer.from(json), latestMs);
    return { values: valuesOf(reading), tsMs: reading.tsMs };
  } catch (cause) {
    throw new LatticeError('READING_SCHEMA', `${field} ${reason}.`, { cause });
  }
}

function normalise(json: string, latestMs: number): NormalReading[] {
  const isClockSet = latestMs < Number.MAX_SAFE_INTEGER;
  const context = {
    nowMs: latestMs,
    receivedMs: isClockSet ? latestMs : READING_LIMITS.pastWallMs,
    // A getter, since time zone data takes memory and few readings need it.
    get timeZone() {
      return new Intl.DateTimeFormat().resolvedOptions().timeZone ?? 'UTC';
    },
  };
  return decodeState({ site: '', device: '' }, Buffer.from(json), context).map(({ reading, error }) => {
    if (reading === undefined) throw error;
    return reading.isTimeRelative && !isClockSet ? { ...reading, tsMs: undefined } : reading;
  });
}

function payloadOf(text: string, latestMs: number, format: LineFormat): { json: string; isPrinted: boolean } {
  if (JSON_START.test(text) || (format.columns === undefined && JSON_LIST.test(text)))
    return { json: text, isPrinted: false };
  const line = STARTS_WITH_PAIR.test(text) ? undefined : lineProtocol(text, latestMs);
  const json = line ?? parsePrinted(text, format);
  if (json !== undefined) return { json: JSON.stringify(json), isPrinted: line === undefined };
  throw new LatticeError(
    'LINE_PROTOCOL',
    `${excerptOf(text)} is not a number, name=value pairs, JSON or line protocol.`,
  );
}

/** Undefined unless the text is valid line protocol. */
function lineProtocol(text: string, latestMs: number): Record<string, unknown> | undefined {
  const [, key, rest] = /^((?:\\.|[^\\ ])+) (.*)$/s.exec(text) ?? [];
  if (key === undefined || rest === undefined) return undefined;
  const fields = rest.replace(FIELD_VALUE, (match, number?: string) => (number === undefined ? match : `=${number}`));
  const line = newLine();
  const faults: string[] = [];
  parseLineAt(Buffer.from(`m ${fields}`), 0, line, { line: () => undefined, malformed: (fault) => faults.push(fault) });
  const unescaped = (part: string): string => part.replace(/\\([,= ])/g, '$1');
  const [measurement = '', ...rawTags] = key.split(/(?<!\\),/);
  const pairs = rawTags.map((tag) => tag.split(/(?<!\\)=/).map(unescaped) as [string, string]);
  if (faults.length > 0 || measurement === '' || pairs.some((pair) => pair.length !== 2)) return undefined;
  const tags = new Map(pairs.filter(([name]) => name !== 'host'));
  const prefix = [...tags.keys()].sort().map((name) => tags.get(name));
  if (measurement !== PLAIN_MEASUREMENT) prefix.unshift(unescaped(measurement));
  const json: Record<string, unknown> = {};
  for (const [at, field] of line.names.entries()) {
    const isWhole = field === PLAIN_FIELD && prefix.length > 0;
    const name = [...prefix, ...(isWhole ? [] : [field])].join('_').replace(/[^A-Za-z0-9_]/g, '_');
    if (!isMetricName(name)) throw new LatticeError('SOCKET_INPUT', `${excerptOf(name)} is not a valid metric name.`);
    json[name] = line.types[at] === 'integer' ? Number(line.values[at]) : line.values[at];
  }
  if (line.stamp === undefined) return json;
  const ts = Number(line.stamp / NS_PER_MS);
  checkStamp(ts, latestMs);
  return { ...json, ts };
}
