import { assertNesting, LatticeError } from '../../base/errors/index.ts';
import { READING_LIMITS } from '../reading.ts';
import { pause, spend } from './budget.ts';
import { fromCollectd, parseTimedValues } from './collectd.ts';
import { readDeclared } from './declared.ts';
import { foldNamedValues, isHeaderKey, keyedById, mergeIssues } from './named-values.ts';
import { canonicalReading, normaliseObject, noteUnixMs, statePayload } from './normalise.ts';
import { parsePairs } from './pairs.ts';
import { parsePayload } from './parse.ts';
import { isListed, LISTED, splitSamples, unitsIn } from './samples.ts';
import { parseSenmlJson } from './senml.ts';
import { isSenml, RECORDS_PER_STEP, senmlSteps } from './senml-records.ts';
import { readStatedUnits, TABLE_SUFFIX, withUnitTable } from './stated-units.ts';
import { runSteps, type Steps } from './steps.ts';
import { timeKeyRank, timeOf } from './timestamps.ts';
import { type DeviceUpdate, type FieldIssue, PAYLOAD_LIMITS, type Sample, type TimeContext } from './types.ts';
import { isObject, parseQuantity, parseValue } from './values.ts';
import { fromStation, isStationUpload } from './weather.ts';

type Json = Record<string, unknown>;
type Source = Pick<DeviceUpdate, 'site' | 'device'>;

interface Part extends Sample {
  json: Json;
  /** Other messages may carry other values for the same instant. */
  sharesTime?: boolean;
  isTimeRelative?: boolean;
}

const LIST_KEYS = ['readings', 'measurements', 'samples', 'records', 'data', 'values'];
const LIST_SIBLINGS_MAX = 16;
const HEADER = /^(?:seq|boot|tq)$/;

/** Decodes a message on `mesh/v1/{site}/{device}/state`. */
export function decodeState(source: Source, payload: Uint8Array, context: TimeContext): DeviceUpdate[] {
  const issues: FieldIssue[] = [];
  let isRepaired = false;
  const parsed = parsePayload(payload, issues, () => {
    isRepaired = true;
  });
  const sent = (typeof parsed === 'string' && parsePairs(parsed)) || parsed;
  const json = isStationUpload(sent) ? fromStation(sent, context.fieldsOf?.(source) ?? []) : sent;
  isRepaired ||= json !== parsed;
  const reading = isObject(json) && !isRepaired ? canonicalReading(json, context.nowMs) : undefined;
  if (reading !== undefined)
    return [{ site: source.site, device: source.device, reading: noteUnixMs(reading, context) }];
  if (isSenml(json)) return runSteps(decodeSenml(source, json, context));
  if (json === '' || (typeof parseValue(json) === 'string' && !parseQuantity(String(json), false))) {
    throw new LatticeError(
      'READING_NOT_JSON',
      `The payload is ${json === '' ? 'empty' : 'neither JSON nor a number'}.`,
    );
  }
  const items = fromCollectd(listOf(json, source, context, issues), source.device);
  issues.push(...mergeIssues(items));
  const parts = items.map((item) => ({
    json: isObject(item) ? item : { value: bare(item) },
    isListed: isListed(item),
  }));
  return decodeParts(source, parts, context, issues);
}

/** Decodes a SenML pack on `mesh/v1/{site}/{device}/backfill`. */
export function* decodeBackfill(source: Source, payload: Uint8Array, context: TimeContext): Steps<DeviceUpdate[]> {
  const isLarge = payload.length > READING_LIMITS.payloadBytesMax;
  const json = isLarge ? parseSenmlJson(payload) : parsePayload(payload);
  if (typeof json === 'string') throw new LatticeError('READING_NOT_JSON', 'The payload is not a SenML pack.');
  return yield* decodeSenml(source, json, context);
}

/** `mesh/v1/{site}/{device}/{metric}`. An empty payload only clears a retained message. */
export function decodeMetric(
  source: Source,
  metric: string,
  payload: Uint8Array,
  context: TimeContext,
): DeviceUpdate[] {
  if (payload.length === 0) return [];
  const issues: FieldIssue[] = [];
  const json = parsePayload(payload, issues);
  if (isSenml(json)) return runSteps(decodeSenml(source, json, context));
  if (typeof json === 'string' && json.startsWith('PASSKEY=')) return decodeState(source, payload, context);
  const name = HEADER.test(metric) || metric === 'ts' || metric === 'time' ? `${metric}.value` : metric;
  return decodeParts(
    source,
    listOf(json, source, context, issues).map((item) => ({ ...metricPart(name, item), isListed: isListed(item) })),
    context,
    issues,
  );
}

function metricPart(metric: string, item: unknown): Part {
  const { time, values } = parseTimedValues(item) ?? {};
  if (values) return { json: { time, [metric]: values.length === 1 ? values[0] : values } };
  // Store numeric `key=value` pairs as fields beside the original text. Text with other values is more likely a log line.
  const pairs = typeof item === 'string' && item.includes('=') ? parsePairs(item) : undefined;
  spend(metric.length * (1 + Object.keys(pairs ?? (isObject(item) ? item : {})).length), 'field names');
  if (pairs !== undefined && Object.values(pairs).every((value) => typeof value === 'number')) {
    const fields = Object.entries(pairs).map(([key, value]) => [`${metric}.${key}`, value]);
    return { json: { [metric]: item, ...Object.fromEntries(fields) } };
  }
  if (!isObject(item)) return { json: { [metric]: bare(item) } };
  const valueKey = ['value', metric].find((key) => Object.hasOwn(item, key));
  const unit = valueKey !== undefined && typeof item['unit'] === 'string' ? item['unit'] : undefined;
  const entries = Object.entries(item).flatMap(([key, value]) => {
    if (key === valueKey) return [[metric, value]];
    if (key === 'unit' && unit !== undefined) return [];
    // Prefix all keys but the time, including `seq`: metric topics may share a sequence number, so it cannot identify a retry.
    return [[key === 'tq' || timeKeyRank(key) >= 0 ? key : `${metric}.${key}`, value]];
  });
  return {
    json: Object.fromEntries(entries),
    units: unit === undefined ? undefined : { [metric]: unit },
    sharesTime: true,
  };
}

function bare(value: unknown): unknown {
  // `None` is how Python prints null.
  if (value === 'None') return null;
  return typeof value === 'string' && typeof parseValue(value) === 'number' ? parseValue(value) : value;
}

/** The readings of a payload: an array of objects, a wrapped array of timestamped objects, or the payload itself. */
function listOf(json: unknown, source: Source, { receivedMs, fieldsOf }: TimeContext, issues: FieldIssue[]): unknown[] {
  const fields = (): string[] => fieldsOf?.(source) ?? [];
  if (Array.isArray(json) && json.some(isObject)) return foldNamedValues(json);
  const pairs = Array.isArray(json) && splitSamples({ values: json }, receivedMs, () => [], issues);
  if (pairs) return fields().some((name) => name.endsWith('.0.1')) ? [...pairs, json] : pairs;
  if (!isObject(json)) return [json];
  const isTimed = (item: unknown): boolean => isObject(item) && timeOf(item) !== undefined;
  const key = LIST_KEYS.find((key) => Array.isArray(json[key]) && json[key].length > 0 && json[key].every(isTimed));
  if (key === undefined || Object.keys(json).length > LIST_SIBLINGS_MAX)
    return splitSamples(json, receivedMs, fields, issues) ?? [json];
  const { [key]: list, ...rest } = json;
  assertNesting(rest['boot'], 'READING_TOO_LARGE', 'The boot id');
  spend((list as Json[]).length * JSON.stringify(rest['boot'] ?? '').length, 'boot ids');
  const units = unitsIn(json);
  if (units) spend(((list as Json[]).length * JSON.stringify(units).length) / 4, 'units');
  const folded = foldNamedValues((list as Json[]).map((item) => ({ boot: rest['boot'], ...item })));
  const items = folded.map((item) => ({ ...units, ...withUnitTable(item as Json, rest[key + TABLE_SUFFIX]) }));
  const hasValues = Object.keys(rest).some((name) => !HEADER.test(name) && timeKeyRank(name) < 0);
  // Beside a present value of the same metric, the list is a history, which the next message repeats.
  const isPast = (name: string): boolean =>
    typeof rest[name] === 'number' && !isHeaderKey(name) && (list as Json[]).every((item) => name in item);
  if (Object.keys(rest).some(isPast) && new Set((list as Json[]).map(timeOf)).size === (list as Json[]).length)
    return [...items.map((item) => ({ ...(item as Json), [LISTED]: true })), rest];
  return hasValues ? [...items, rest] : items;
}

function* decodeSenml(source: Source, pack: unknown, context: TimeContext): Steps<DeviceUpdate[]> {
  const samples = yield* senmlSteps(pack, context.receivedMs, source.device);
  const updates: DeviceUpdate[] = [];
  const times = new Set<number | undefined>();
  for (let at = 0; at < samples.length; at += RECORDS_PER_STEP) {
    if (samples.length > RECORDS_PER_STEP) yield* pause();
    const parts = samples
      .slice(at, at + RECORDS_PER_STEP)
      .map(({ time, header, values, units, issues, isRelative }) => ({
        json: { ts: time, ...header, ...values },
        units,
        issues,
        sharesTime: isRelative,
        isTimeRelative: isRelative,
      }));
    updates.push(...decodeParts(source, parts, context, [], times));
  }
  return updates;
}

/** Decodes each part separately, so that one rejected reading does not affect the others. `issues` apply to the whole message. */
function decodeParts(
  { site, device }: Source,
  parts: Part[],
  context: TimeContext,
  issues: FieldIssue[],
  times: Set<number | undefined> = new Set(),
): DeviceUpdate[] {
  if (parts.length > PAYLOAD_LIMITS.readingsMax) {
    throw new LatticeError('READING_TOO_LARGE', `The message has more than ${PAYLOAD_LIMITS.readingsMax} readings.`);
  }
  return parts.map((part) => {
    const toPayload = (): string => statePayload(part.json, part.units);
    try {
      const keyed = (): Json => keyedById(part.json, () => context.fieldsOf?.({ site, device }) ?? []) as Json;
      const stated = (part.units ?? part.issues) ? undefined : (readDeclared(part.json) ?? readStatedUnits(keyed()));
      const reading = normaliseObject(stated?.values ?? part.json, context, stated ?? part);
      if (issues.length > 0) reading.issues = [...issues.splice(0), ...(reading.issues ?? [])];
      if (part.sharesTime || times.has(reading.tsMs)) reading.isKeyedByTime = false;
      if (part.isTimeRelative) reading.isTimeRelative = true;
      if (part.isListed) reading.isListed = true;
      times.add(reading.tsMs);
      return { site, device, reading, toPayload };
    } catch (error) {
      if (!(error instanceof LatticeError) || (parts.length === 1 && part.issues === undefined)) throw error;
      return { site, device, error, toPayload };
    }
  });
}
