import { LatticeError } from '../../base/errors/index.ts';
import { checkStamp, hasHeader, READING_LIMITS, type TimeQuality } from '../reading.ts';
import { addIssue, Fields, pathOf } from './fields.ts';
import { deviceId } from './names.ts';
import { parseTimestamp, timeKeysOf } from './timestamps.ts';
import { type NormalReading, PAYLOAD_LIMITS, type Sample, type TimeContext } from './types.ts';
import { inTableUnits } from './units.ts';
import { mayHaveThousands, parseQuantity, parseValue } from './values.ts';

type Json = Record<string, unknown>;

const YEAR_MS = 366 * 86_400_000;
/** Timestamps before this come from an unset clock: real-time clocks restart at 2000-01-01. */
const UNSET_CLOCK_END_MS = READING_LIMITS.pastWallMs + YEAR_MS;
/** Unix seconds older than this are taken for an uptime: after 11 days, Arduino's `millis()` looks like the year 2000. */
const SECONDS_AGE_MS_MAX = 5 * YEAR_MS;
const MILLISECONDS_END = 1e14;
const DATE_ONLY = /^\d{4}\D\d\d?\D\d\d?$/;
const WITHOUT_ZONE = /\d(?:[T _]|, ?)\d[\d:.,]*\s*$/i;
const BOOT_LENGTH_MAX = 32;

function emptyReading(): NormalReading {
  return {
    tsMs: undefined,
    seq: undefined,
    boot: undefined,
    timeQuality: 'none',
    metrics: {},
    isKeyedByTime: false,
    isCanonical: false,
  };
}

/** The fast path: undefined unless the object is flat and needs no conversion. Throws READING_STAMP_FUTURE. */
export function canonicalReading(json: Json, nowMs: number): NormalReading | undefined {
  const reading = emptyReading();
  let count = 0;
  for (const key in json) {
    if (key === 'ts' || key === 'seq' || key === 'boot' || key === 'tq') continue;
    const value = json[key];
    const { isOrdinary, isNumeric } = pathOf(key);
    if (!isOrdinary || ++count > PAYLOAD_LIMITS.fieldsMax) return undefined;
    if (value === null) reading.unavailable = [...(reading.unavailable ?? []), key];
    else if (Number.isFinite(value) || (!isNumeric && isFlagOrText(value))) reading.metrics[key] = value as number;
    else return undefined;
  }
  if (count === 0 || !hasHeader(json) || (json.ts !== undefined && !isUnixMs(json.ts))) return undefined;
  reading.seq = json.seq;
  reading.boot = json.boot;
  reading.isCanonical = true;
  if (json.ts !== undefined) setUnixMs(reading, json.ts, json.tq, nowMs);
  return reading;
}

function isFlagOrText(value: unknown): boolean {
  if (typeof value !== 'string') return typeof value === 'boolean';
  return (
    value.length <= READING_LIMITS.textLengthMax &&
    parseValue(value) === value &&
    !parseQuantity(value, false) &&
    !mayHaveThousands(value)
  );
}

export function isUnixMs(ts: unknown): ts is number {
  return Number.isInteger(ts) && (ts as number) >= READING_LIMITS.pastWallMs && (ts as number) < MILLISECONDS_END;
}

function setUnixMs(
  reading: NormalReading,
  tsMs: number,
  quality: TimeQuality | undefined,
  nowMs: number,
): NormalReading {
  checkStamp(tsMs, nowMs);
  reading.tsMs = tsMs;
  reading.timeQuality = quality ?? 'est';
  reading.isKeyedByTime = true;
  return reading;
}

/** Passes `ts` on to the context's TimeSettler, unless the device has synchronized its clock with the site. */
export function noteUnixMs(reading: NormalReading, { stated }: TimeContext): NormalReading {
  if (reading.tsMs !== undefined && reading.timeQuality !== 'sync')
    stated?.set(reading, { key: 'ts', tsMs: reading.tsMs, isNumber: true });
  return reading;
}

/** Converts a JSON object from a Lattice topic to a reading. Throws READING_SCHEMA, READING_STAMP_FUTURE. */
export function normaliseObject(json: Json, context: TimeContext, stated: Sample = {}): NormalReading {
  const reading = emptyReading();
  if (stated.timing !== undefined) reading.timing = stated.timing;
  for (const { field, reason } of stated.issues ?? []) addIssue(reading, field, reason);
  const { ts, seq, boot, tq, ...values } = json;
  const quality = takeHeader(reading, { seq, boot, tq });
  if (isUnixMs(ts)) noteUnixMs(setUnixMs(reading, ts, quality, context.nowMs), context);
  else {
    const key = timeKeysOf(json).find((key) => takeTime(reading, key, json[key], context));
    if (key === 'time' && typeof json[key] !== 'object') values[key] = undefined;
    if (key !== undefined) reading.timeQuality = quality ?? 'est';
  }
  const fields = new Fields(reading, stated);
  fields.addAll(values, true);
  if (fields.count === 0) throw noMetrics(reading);
  return reading;
}

/** Converts an input decoder's sample to a reading; undefined if it has no values. Throws READING_SCHEMA if all are invalid. */
export function normaliseSample(sample: Sample, context: TimeContext): NormalReading | undefined {
  const { time, isTimeRelative, values = {}, labels, issues } = sample;
  const reading = emptyReading();
  for (const { field, reason } of issues ?? []) addIssue(reading, field, reason);
  const fields = new Fields(reading, sample);
  fields.addAll(values, false);
  if (labels !== undefined) reading.labels = { ...reading.labels, ...labels };
  if (sample.states !== undefined) reading.states = sample.states;
  if (fields.count === 0 && reading.issues !== undefined) throw noMetrics(reading);
  if (takeTime(reading, 'time', time, context)) reading.timeQuality = 'est';
  if (isTimeRelative) reading.isTimeRelative = true;
  if (sample.timing !== undefined) reading.timing = sample.timing;
  if (sample.isListed) reading.isListed = true;
  reading.isKeyedByTime = sample.isKeyedByTime ?? sample.timing === 'history';
  return fields.count === 0 ? undefined : reading;
}

/** The timestamp that `normaliseSample` takes from a sample's `time`, or the reason why it takes none. */
export function sampleTime(time: unknown, context: TimeContext): Pick<NormalReading, 'tsMs' | 'issues'> {
  const reading = emptyReading();
  takeTime(reading, 'time', time, context);
  return reading;
}

/** Raw values as a `state` payload; `{}` if they are nested too deeply to serialize. */
export function statePayload(json: Json, units: Sample['units']): string {
  try {
    return JSON.stringify(inTableUnits(json, units));
  } catch {
    return '{}';
  }
}

function noMetrics({ issues }: NormalReading): LatticeError {
  const issue = issues?.at(-1);
  return new LatticeError('READING_SCHEMA', issue ? `${issue.field} ${issue.reason}.` : 'The reading has no metrics.');
}

/** Copies a valid `seq` and `boot` into the reading, and returns the time quality (`tq`) that the device states. */
function takeHeader(reading: NormalReading, { seq, boot, tq }: Json): TimeQuality | undefined {
  const counter = { seq: typeof seq === 'string' ? Number(seq) : (seq ?? undefined) };
  if (hasHeader(counter)) reading.seq = counter.seq;
  else if (counter.seq === 0) addIssue(reading, 'seq', 'is 0 but must start at 1, so the reading is stored without it');
  else addIssue(reading, 'seq', 'is not an integer from 1 to 10^12');
  if (typeof boot === 'string' || typeof boot === 'number') {
    const text = String(boot);
    // Shorten an invalid boot id. The added space forces deviceId to append a hash of the whole text, which keeps ids distinct.
    reading.boot = hasHeader({ boot: text }) ? text : deviceId(`${text} `).replaceAll('.', '-').slice(-BOOT_LENGTH_MAX);
  } else if (boot !== undefined && boot !== null) addIssue(reading, 'boot', 'is neither a string nor a number');
  const stated = { tq: tq ?? undefined };
  if (hasHeader(stated)) return stated.tq;
  addIssue(reading, 'tq', 'is not sync, est or none');
  return undefined;
}

/**
 * Sets the reading's timestamp, and returns whether it was usable. An unset device clock is not reported, because the time
 * quality (`tq`) shows it.
 */
function takeTime(reading: NormalReading, key: string, raw: unknown, context: TimeContext): boolean {
  const { timeZone, receivedMs, stated } = context;
  if (raw === undefined || raw === null) return false;
  // A decoder may pass a function of the site's time zone.
  const time: unknown = typeof raw === 'function' ? raw(timeZone) : raw;
  const tsMs = parseTimestamp(time, /utc/i.test(key) ? 'UTC' : timeZone, receivedMs);
  if (stated !== undefined && tsMs !== undefined && tsMs >= UNSET_CLOCK_END_MS) {
    const isLocal = typeof time === 'string' && WITHOUT_ZONE.test(time) && !/utc/i.test(key);
    const isNumber = typeof time !== 'string' || Number.isFinite(Number(time));
    stated.set(reading, { key, tsMs, isNumber, localMs: isLocal ? parseTimestamp(time, 'UTC') : undefined });
  }
  let problem: string;
  if (tsMs === undefined) problem = 'is neither Unix time nor ISO 8601';
  else if (tsMs < UNSET_CLOCK_END_MS) return false;
  else if (typeof raw === 'string' && DATE_ONLY.test(raw)) problem = 'has no time of day';
  else if (tsMs > receivedMs + READING_LIMITS.futureMsMax) {
    problem = `is ${Math.round((tsMs - receivedMs) / 60_000)} min in the future (site time zone: ${timeZone})`;
  } else if (tsMs < receivedMs - SECONDS_AGE_MS_MAX && Number(raw) * 1_000 === tsMs) problem = 'looks like an uptime';
  else {
    reading.tsMs = tsMs;
    return true;
  }
  addIssue(reading, key, `${problem}, so it was not used as the timestamp`);
  return false;
}
