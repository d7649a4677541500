import { z } from 'zod';
import { LatticeError, messageOf } from '../errors/index.ts';
import { metricOf } from './metrics.ts';

/*
 * Readings that waited on a device, many in one message under `backfill`: SenML in JSON, RFC 8428. They are apart from `state`, since who
 * listens there takes what comes for the present.
 *
 *     [{"bn":"home/pi/","bt":1763800000.5,"boot":"k3f9","seq":17,"n":"temperature","u":"Cel","v":21.5},{"n":"door","vb":true},
 *      {"t":5,"seq":18,"n":"temperature","u":"Cel","v":21.6}]
 *
 * `seq`, `boot` and `tq` are ours (see reading.ts), which others pass over (section 4.4). A record with `seq`, or of another time, begins a
 * reading; `boot` and `tq` hold until they are said anew. Metrics that were unavailable are named in a text, `unavailable`, as in the store.
 */
const recordSchema = z.object({
  bn: z.string().optional(),
  bt: z.number().optional(),
  bv: z.number().optional(),
  n: z.string().optional(),
  t: z.number().optional(),
  v: z.number().optional(),
  vb: z.boolean().optional(),
  vs: z.string().optional(),
  seq: z.int().optional(),
  boot: z.string().optional(),
  tq: z.string().optional(),
});
export const packSchema = z.array(recordSchema).min(1).max(10_000);

/** Payloads of `state` as objects. */
export type ReadingJson = Record<string, unknown>;

/** Times below it are relative to now (section 4.5.3). */
const RELATIVE_S_MAX = 2 ** 28;
const MS_PER_S = 1_000;
/** Names what has no value. */
const UNAVAILABLE = 'unavailable';
const HEADER = new Set(['ts', 'seq', 'boot', 'tq']);

/** The readings as one message; each has a stamp. */
export function encodeSenml(source: { site: string; device: string }, readings: readonly ReadingJson[]): string {
  const baseMs = Number(readings[0]?.['ts']);
  let boot: unknown;
  let quality: unknown;
  const records = readings.flatMap((reading, index) => {
    const first: ReadingJson = index === 0 ? { bn: `${source.site}/${source.device}/`, bt: baseMs / MS_PER_S } : {};
    if (reading['ts'] !== baseMs) first['t'] = (Number(reading['ts']) - baseMs) / MS_PER_S;
    if (reading['boot'] !== boot) first['boot'] = boot = reading['boot'];
    if (reading['tq'] !== quality) first['tq'] = quality = reading['tq'];
    if (reading['seq'] !== undefined) first['seq'] = reading['seq'];
    const { t } = first;
    return valuesOf(reading).map((value, at) =>
      at === 0 ? { ...first, ...value } : { ...(t === undefined ? {} : { t }), ...value },
    );
  });
  return JSON.stringify(records);
}

function valuesOf(reading: ReadingJson): ReadingJson[] {
  const metrics = Object.entries(reading).filter(([name]) => !HEADER.has(name));
  const unavailable = metrics.filter(([, value]) => value === null).map(([name]) => name);
  return [
    ...metrics.filter(([, value]) => value !== null),
    ...(unavailable.length === 0 ? [] : [[UNAVAILABLE, unavailable.join(' ')] as const]),
  ].map(([n, value]) => {
    if (typeof value === 'boolean') return { n, vb: value };
    if (typeof value === 'string') return { n, vs: value };
    const u = metricOf(n)?.senmlUnit;
    return { n, ...(u === undefined ? {} : { u }), v: value };
  });
}

/** The readings of a message, not checked yet but for being SenML. Throws READING_NOT_JSON, READING_SCHEMA. */
export function parseSenml(payload: Uint8Array, nowWallMs: number): ReadingJson[] {
  const readings: ReadingJson[] = [];
  let base = { name: '', s: 0, value: 0 };
  let current: { json: ReadingJson; s: number } | undefined;
  let header: ReadingJson = {};
  for (const record of recordsIn(payload)) {
    base = { name: record.bn ?? base.name, s: record.bt ?? base.s, value: record.bv ?? base.value };
    if (record.boot !== undefined) header = { ...header, boot: record.boot };
    if (record.tq !== undefined) header = { ...header, tq: record.tq };
    const s = base.s + (record.t ?? 0);
    if (current === undefined || record.seq !== undefined || s !== current.s) {
      const ts = Math.round(s * MS_PER_S + (s < RELATIVE_S_MAX ? nowWallMs : 0));
      current = { s, json: { ts, ...(record.seq === undefined ? {} : { seq: record.seq }), ...header } };
      readings.push(current.json);
    }
    const value = record.v === undefined ? (record.vb ?? record.vs) : record.v + base.value;
    if (value === undefined) continue;
    // What names a device stands before; the last part names what was measured.
    const metric = /[^/:]*$/.exec(base.name + (record.n ?? ''))?.[0] ?? '';
    if (metric === UNAVAILABLE) for (const name of String(value).split(' ')) current.json[name] = null;
    else current.json[metric] = value;
  }
  return readings;
}

function recordsIn(payload: Uint8Array): z.output<typeof packSchema> {
  let json: unknown;
  try {
    json = JSON.parse(Buffer.from(payload).toString('utf8'));
  } catch (cause) {
    throw new LatticeError('READING_NOT_JSON', `${messageOf(cause)}.`, { cause });
  }
  const { data, error } = packSchema.safeParse(json);
  if (data !== undefined) return data;
  const issue = error.issues[0];
  throw new LatticeError('READING_SCHEMA', `Invalid SenML: ${issue?.path.join('.')} ${issue?.message}.`);
}
