import { z } from 'zod';
import { LatticeError } from '../../base/errors/index.ts';
import { isMetricName, METRICS, type Metric } from '../metrics.ts';
import { pause, spend } from './budget.ts';
import { fieldName } from './names.ts';
import { runSteps, type Steps } from './steps.ts';
import { type FieldIssue, PAYLOAD_LIMITS } from './types.ts';
import { DECIMAL, isObject } from './values.ts';

const text = z.string().max(1_024).optional();
const number = z.number().optional();
const value = z.union([z.number(), z.string().regex(DECIMAL), z.null()]).optional();
/** The SenML base fields. An invalid one rejects the whole pack, because it would affect later records. */
const baseSchema = z.object({ bn: text, bt: number, bu: text, bv: number, bs: number, bver: z.int().optional() });
const recordSchema = baseSchema.extend({
  n: text,
  u: text,
  t: number,
  v: value,
  s: value,
  vb: z.boolean().optional(),
  vs: z.string().optional(),
  vd: z.string().optional(),
  seq: z.int().optional(),
  boot: text,
  tq: text,
});
export const packSchema = z.array(recordSchema).min(1).max(PAYLOAD_LIMITS.readingsMax);

/** A record with the base fields that apply to it (RFC 8428 section 4.6). */
type Resolved = z.output<typeof recordSchema> & { identity: string; name: string; issue: string | undefined };

export interface SenmlSample {
  /** Unix ms. */
  time: number;
  isRelative: boolean;
  /** Lattice's `seq`, `boot` and `tq`. */
  header: Record<string, unknown>;
  values: Record<string, unknown>;
  units: Record<string, string>;
  issues: FieldIssue[];
}

export const RECORDS_PER_STEP = 1_000;
/** Times below this are relative to now (section 4.5.3). */
const RELATIVE_S_MAX = 2 ** 28;
const VERSION = 10;
/** Version 10 with the secondary units of RFC 8798 (RFC 9100). */
const VERSION_SECONDARY_UNITS = 26;
/** The start of a name that identifies hardware: a URN, a URL's host, or an IPv6 or MAC address. */
const IDENTITY = /^(?:urn:(?:dev:)?[^:/]+:[^:/_;]+|[a-z]+:\/\/[^/]+|[\da-f]*(?::[\da-f]*){2,7}(?=[:/]|$))[:/_;]?/i;
const HEADER = /^(?:ts|seq|boot|tq)$/;
const QUANTITIES = new Map<string | undefined, string>([
  ...Object.entries<Metric>(METRICS)
    .map(([name, { senmlUnit }]) => [senmlUnit, name] as const)
    .reverse(),
  ...Object.entries({
    '/': 'ratio',
    K: 'temperature',
    Pa: 'pressure',
    lat: 'latitude',
    lon: 'longitude',
    s: 'duration',
    ppm: 'ppm',
  }),
  [undefined, 'value'],
]);

export function isSenml(json: unknown): boolean {
  if (!Array.isArray(json) || !isObject(json[0]) || typeof (json[0]['bn'] ?? json[0]['n']) !== 'string') return false;
  const isLabel = (key: string): boolean => key === 'ut' || key in recordSchema.shape;
  return 'bn' in json[0] || json.every((record) => isObject(record) && Object.keys(record).every(isLabel));
}

/** Groups a pack's records by time. A base name that ends in the given device name is not used as a prefix. Throws READING_SCHEMA. */
export function senmlSamples(json: unknown, receivedMs: number, device?: string): SenmlSample[] {
  return runSteps(senmlSteps(json, receivedMs, device));
}

export function* senmlSteps(json: unknown, receivedMs: number, device?: string): Steps<SenmlSample[]> {
  const records = yield* resolve(json, device);
  const nameOf = namer(records);
  const samples: SenmlSample[] = [];
  const byTime = new Map<number, SenmlSample>();
  for (const [at, record] of records.entries()) {
    if (at > 0 && at % RECORDS_PER_STEP === 0) yield* pause();
    const { bt = 0, t = 0, seq, boot, tq } = record;
    const names = nameOf(record);
    const fields = names.flatMap((name) => fieldsOf(record, name));
    if (fields.length === 0 && seq === undefined && record.issue === undefined) continue;
    const isRelative = bt + t < RELATIVE_S_MAX;
    const time = Math.round((bt + t) * 1_000 + (isRelative ? receivedMs : 0));
    let sample = seq === undefined ? byTime.get(time) : undefined;
    if (sample === undefined || fields.some(([name]) => Object.hasOwn(sample?.values ?? {}, name))) {
      sample = { time, isRelative, header: { seq, boot, tq }, values: {}, units: {}, issues: [] };
      byTime.set(time, sample);
      samples.push(sample);
    }
    for (const [name, value, unit] of fields) {
      sample.values[name] = value;
      if (unit !== undefined) sample.units[name] = unit;
    }
    if (record.issue !== undefined) sample.issues.push({ field: names[0] as string, reason: record.issue });
  }
  if (samples.length === 0) throw invalid('no record has a value');
  return samples;
}

type Field = [name: string, value: unknown, unit?: string | undefined];

function fieldsOf({ v, bv = 0, s, bs = 0, vb, vs, vd, u }: Resolved, name: string): Field[] {
  if (name === 'unavailable') spend(4 * (vs?.length ?? 0), 'unavailable metrics');
  if (name === 'unavailable' && vs !== undefined) return vs.split(' ').map((metric) => [fieldName(metric), null]);
  const fields: Field[] = [];
  const value = v === undefined ? (vb ?? vs ?? vd) : add(bv, v);
  if (value !== undefined) fields.push([name, value, u]);
  // A sum is the integral over time, in the unit times seconds (section 4.5.2).
  if (s !== undefined) fields.push([`${name}.sum`, add(bs, s), u && `${u}·s`]);
  return fields;
}

function add(base: number, value: number | string | null): number | null {
  if (value === null) return null;
  return base === 0 ? Number(value) : Number((base + Number(value)).toPrecision(15));
}

function* resolve(json: unknown, device: string | undefined): Steps<Resolved[]> {
  if (!Array.isArray(json) || !json.every(isObject)) throw invalid('expected an array of records');
  if (json.length > PAYLOAD_LIMITS.readingsMax) throw invalid(`more than ${PAYLOAD_LIMITS.readingsMax} records`);
  let base: z.output<typeof recordSchema> = {};
  const records: Resolved[] = [];
  for (const [at, raw] of json.entries()) {
    if (at > 0 && at % RECORDS_PER_STEP === 0) yield* pause();
    const required = Object.keys(raw).find((label) => label.endsWith('_'));
    if (required !== undefined) throw invalid(`the required extension "${fieldName(required)}" is not supported`);
    const { data, error } = recordSchema.safeParse(raw);
    const issue = error && `has an invalid "${String(error.issues[0]?.path[0])}"`;
    const valid = data ?? baseSchema.safeParse(raw).data;
    if (valid === undefined) throw invalid(`a record ${issue}`);
    const place = error && { n: text.safeParse(raw['n']).data, t: number.safeParse(raw['t']).data };
    // Mutating `base` is safe, since it is reassigned below. Copying it with a spread and then adding properties is several times slower.
    const record = Object.assign(base, valid, place ?? {});
    const { bn = '', bt, bu, bv, bs, bver = VERSION, boot, tq, n = '', u = bu } = record;
    if (bver > VERSION && bver !== VERSION_SECONDARY_UNITS) throw invalid(`version ${bver} is not supported`);
    base = { bn, bt, bu, bv, bs, boot, tq };
    const isOwn = device !== undefined && /[/:]$/.test(bn) && bn.split(/[/:]/).at(-2) === device;
    const identity = isOwn ? bn : (IDENTITY.exec(bn)?.[0] ?? IDENTITY.exec(bn + n)?.[0] ?? '');
    const name = (bn + n).slice(identity.length).replace(/^[/:]/, '');
    records.push(Object.assign(record, { u, identity, name, issue }));
  }
  return records;
}

/** Returns a function that gives a record's field names. The hardware identity is omitted if all records share it. */
function namer(records: Resolved[]): (record: Resolved) => string[] {
  const isUniform = (some: Resolved[], key: keyof Resolved): boolean =>
    some.every((each) => each[key] === some[0]?.[key]);
  const [hasOneIdentity, hasOneBase] = [isUniform(records, 'identity'), isUniform(records, 'bn')];
  const byName = Map.groupBy(
    records.filter(({ u }) => u !== undefined),
    ({ name }) => name,
  );
  const mixed = new Set([...byName].filter(([, group]) => !isUniform(group, 'u')).map(([name]) => name));
  return ({ identity, name, bn = '', n = '', u }) => {
    const quantity = QUANTITIES.get(u) ?? (u as string);
    const isMixed = mixed.has(name) && name !== quantity;
    const local = name === '' ? quantity : isMixed ? `${name}.${quantity}` : name;
    const full = hasOneIdentity || identity === '' ? local : `${identity.replace(/[:/_;]$/, '')}/${local}`;
    // If the pack has one base name, store the value both with and without it: it may name the device (`node7/`) or a place
    // (`inside/`).
    const hasAlias = hasOneBase && !isMixed && full !== n && /[/:]$/.test(bn) && isMetricName(n);
    const names = hasAlias && n === 'unavailable' ? [n] : hasAlias ? [full, n] : [full];
    return names.map((each) => (HEADER.test(each) ? `${each}.value` : fieldName(each)));
  };
}

function invalid(reason: string): LatticeError {
  return new LatticeError('READING_SCHEMA', `Invalid SenML: ${reason}.`);
}
