import { z } from 'zod';
import { LatticeError } from '../base/errors/index.ts';
import { isMetricName, isNumericMetric } from './metrics.ts';

/**
 * A reading is flat JSON, with these reserved keys beside the metrics.
 *
 *     {"ts":1763800000000,"seq":17,"boot":"k3f9","tq":"sync","temperature":21.5,"humidity":40.2}
 *
 * - `ts`: the device's timestamp in Unix ms. Default: the receive time.
 * - `seq`: 1, 2, 3 … within one boot. Without it, gaps cannot be detected.
 * - `boot`: the device's boot id; 1 to 32 letters, digits, dashes or underscores.
 * - `tq`: time quality: `sync` (synchronised), `est` (estimated) or `none` (receive time).
 *
 * Metrics are finite numbers, booleans or short strings; those in the metric table are always numbers. null means that the sensor
 * is unavailable. An omitted metric is unchanged.
 */
export const TIME_QUALITIES = ['sync', 'est', 'none'] as const;
export type TimeQuality = (typeof TIME_QUALITIES)[number];

export type MetricValue = number | boolean | string;

export interface Reading {
  tsMs: number | undefined;
  seq: number | undefined;
  boot: string | undefined;
  timeQuality: TimeQuality;
  metrics: Record<string, MetricValue>;
  /** Metrics whose sensor is missing or not responding; their last value is no longer valid. */
  unavailable?: readonly string[] | undefined;
}

/** null for an unavailable metric. */
export type Values = Readonly<Record<string, MetricValue | null>>;

/** Values, and perhaps their description; see payload/declared.ts. */
export type StatedValues = Readonly<Record<string, MetricValue | null | object>>;

export const READING_LIMITS = {
  payloadBytesMax: 64 * 1024,
  metricsMax: 64,
  textLengthMax: 256,
  /** A timestamp further ahead of the receiver's clock is rejected. */
  futureMsMax: 5 * 60_000,
  /** 2000-01-01. An earlier timestamp comes from an unset clock. */
  pastWallMs: 946_684_800_000,
} as const;

const HEADER = new Set(['ts', 'seq', 'boot', 'tq']);
/** Reserved by the store's schema. */
const NOT_METRICS = new Set(['time', 'site', 'device']);
/** The largest sequence number. A larger one is a timestamp or a mistake, and would be counted as a huge gap. */
const SEQ_MAX = 1_000_000_000_000;

const BOOT = /^[A-Za-z0-9_-]{1,32}$/;
const bootSchema = z.string().regex(BOOT, 'boot must be 1 to 32 letters, digits, dashes or underscores');

/** Used for error messages; `hasHeader` is the fast check. */
export const headerSchema = z.object({
  ts: z.int().optional(),
  seq: z.int().min(1).max(SEQ_MAX).optional(),
  boot: bootSchema.optional(),
  tq: z.enum(TIME_QUALITIES).optional(),
});

const decoder = new TextDecoder('utf-8', { fatal: true });

/** Throws READING_TOO_LARGE. */
export function assertPayloadSize({ byteLength }: Uint8Array): void {
  if (byteLength <= READING_LIMITS.payloadBytesMax) return;
  throw new LatticeError(
    'READING_TOO_LARGE',
    `The payload is ${byteLength} bytes; the limit is ${READING_LIMITS.payloadBytesMax}.`,
  );
}

/**
 * Validates the canonical form, which Lattice's own devices send. Gateways accept more: see payload/decode.ts.
 * Throws READING_TOO_LARGE, READING_NOT_JSON, READING_NOT_FINITE, READING_SCHEMA, READING_STAMP_FUTURE, READING_STAMP_PAST.
 */
export function parseReading(payload: Uint8Array, nowWallMs: number): Reading {
  assertPayloadSize(payload);
  const json = parseJson(payload);
  if (typeof json !== 'object' || json === null || Array.isArray(json)) {
    throw new LatticeError('READING_SCHEMA', 'The payload is not a JSON object.');
  }
  if (!hasHeader(json)) {
    const issue = headerSchema.safeParse(json).error?.issues[0];
    throw new LatticeError('READING_SCHEMA', `${issue?.path.join('.') ?? ''}: ${issue?.message ?? 'is invalid'}.`);
  }
  const { ts, seq, boot, tq } = json;
  checkStamp(ts, nowWallMs);
  const timeQuality = ts === undefined ? 'none' : (tq ?? 'est');
  const reading: Reading = { tsMs: ts, seq, boot, timeQuality, metrics: {} };
  takeMetrics(json, reading);
  return reading;
}

/**
 * Extracts a rejected payload's boot and sequence number, so that it counts as dropped rather than missing. Works on invalid JSON
 * too.
 */
export function identityOf(payload: Uint8Array): { boot: string; seq: number } | undefined {
  const text = Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength).toString('utf8');
  const seq = Number(/"seq"\s*:\s*(\d{1,12})\s*[,}]/.exec(text)?.[1]);
  const boot = /"boot"\s*:\s*"([A-Za-z0-9_-]{1,32})"/.exec(text)?.[1];
  return boot === undefined || !(seq >= 1) ? undefined : { boot, seq };
}

export function valuesOf({ metrics, unavailable }: Pick<Reading, 'metrics' | 'unavailable'>): Values {
  if (unavailable === undefined) return metrics;
  return { ...metrics, ...Object.fromEntries(unavailable.map((name) => [name, null])) };
}

/** Encodes a `state` payload, omitting non-finite numbers. */
export function encodeReading(reading: Omit<Reading, 'metrics' | 'unavailable'> & { metrics: StatedValues }): string {
  const json: Record<string, unknown> = {};
  if (reading.tsMs !== undefined) json['ts'] = reading.tsMs;
  if (reading.seq !== undefined) json['seq'] = reading.seq;
  if (reading.boot !== undefined) json['boot'] = reading.boot;
  json['tq'] = reading.timeQuality;
  for (const [name, value] of Object.entries(reading.metrics)) {
    if (typeof value !== 'number' || Number.isFinite(value)) json[name] = value;
  }
  const text = JSON.stringify(json);
  if (!/^\{"\d/.test(text)) return text;
  // An object puts a name such as "1" first, but buffered records are recognized by their header.
  const { ts, seq, boot, tq, ...values } = json;
  return `${JSON.stringify({ ts, seq, boot, tq }).slice(0, -1)},${JSON.stringify(values).slice(1)}`;
}

function parseJson(payload: Uint8Array): unknown {
  let text: string;
  try {
    text = decoder.decode(payload);
  } catch (cause) {
    throw new LatticeError('READING_NOT_JSON', 'The payload is not UTF-8.', { cause });
  }
  try {
    return JSON.parse(text);
  } catch (cause) {
    // Some encoders write NaN or Infinity, which JSON lacks; report that specifically.
    if (/[:[,]\s*-?(NaN|Infinity)\b/.test(text)) {
      throw new LatticeError('READING_NOT_FINITE', 'NaN and Infinity are not JSON.', { cause });
    }
    throw new LatticeError('READING_NOT_JSON', `${cause instanceof Error ? cause.message : 'not JSON'}.`, { cause });
  }
}

/** Equivalent to headerSchema, but ten times faster; it runs for every reading. */
export function hasHeader(json: object): json is z.output<typeof headerSchema> {
  const { ts, seq, boot, tq } = json as Record<string, unknown>;
  return (
    (ts === undefined || Number.isSafeInteger(ts)) &&
    (seq === undefined || isSeq(seq)) &&
    (boot === undefined || (typeof boot === 'string' && BOOT.test(boot))) &&
    (tq === undefined || TIME_QUALITIES.includes(tq as TimeQuality))
  );
}

export function isSeq(seq: unknown): seq is number {
  return Number.isSafeInteger(seq) && (seq as number) >= 1 && (seq as number) <= SEQ_MAX;
}

export function checkStamp(tsMs: number | undefined, nowWallMs: number): void {
  if (tsMs === undefined) return;
  if (tsMs > nowWallMs + READING_LIMITS.futureMsMax) {
    throw new LatticeError(
      'READING_STAMP_FUTURE',
      `ts is ${Math.round((tsMs - nowWallMs) / 1000)} s ahead of the gateway.`,
    );
  }
  if (tsMs < READING_LIMITS.pastWallMs) {
    throw new LatticeError('READING_STAMP_PAST', `ts is ${tsMs}, which is before the year 2000.`);
  }
}

function takeMetrics(json: object, reading: Reading): void {
  const { metrics } = reading;
  let unavailable: string[] | undefined;
  let count = 0;
  for (const name in json) {
    if (HEADER.has(name)) continue;
    const value = (json as Record<string, unknown>)[name];
    if (value === null) {
      unavailable ??= [];
      if (isMetricName(name) && unavailable.length < READING_LIMITS.metricsMax) unavailable.push(name);
      continue;
    }
    if (!isMetricName(name) || NOT_METRICS.has(name))
      throw new LatticeError('READING_SCHEMA', `"${name.slice(0, 80)}" is not a valid metric name.`);
    if (++count > READING_LIMITS.metricsMax) {
      throw new LatticeError('READING_SCHEMA', `More than ${READING_LIMITS.metricsMax} metrics.`);
    }
    const taken = metricValue(name, value);
    metrics[name] = taken;
    if (typeof taken !== 'number' && isNumericMetric(name)) {
      throw new LatticeError('READING_SCHEMA', `${name} is not a number.`);
    }
  }
  if (unavailable !== undefined && unavailable.length > 0) reading.unavailable = unavailable;
  else if (count === 0) throw new LatticeError('READING_SCHEMA', 'The reading has no metrics.');
}

function metricValue(name: string, value: unknown): MetricValue {
  if (typeof value === 'number') {
    // JSON.parse turns 1e999 into Infinity.
    if (!Number.isFinite(value)) throw new LatticeError('READING_NOT_FINITE', `${name} is not a finite number.`);
    return value;
  }
  if (typeof value === 'boolean') return value;
  if (typeof value === 'string' && value.length <= READING_LIMITS.textLengthMax) return value;
  throw new LatticeError(
    'READING_SCHEMA',
    `${name} must be a number, a boolean or a string of at most 256 characters.`,
  );
}
