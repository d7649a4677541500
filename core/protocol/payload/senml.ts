import { assertNesting, LatticeError, messageOf } from '../../base/errors/index.ts';
import { metricOf } from '../metrics.ts';
import { DECLARE_KEY, readDeclared } from './declared.ts';

/*
 * A device sends buffered readings to its `backfill` topic as SenML JSON (RFC 8428). They stay off `state`, whose subscribers
 * assume current values.
 *
 *     [{"bn":"home/pi/","bt":1763800000.5,"boot":"k3f9","seq":17,"n":"temperature","u":"Cel","v":21.5},{"n":"door","vb":true},
 *      {"t":5,"seq":18,"n":"temperature","u":"Cel","v":21.6}]
 *
 * `seq`, `boot` and `tq` are Lattice extensions (see reading.ts), which other parsers ignore (section 4.4). A record with `seq`
 * or a new time starts a reading; `boot` and `tq` apply until changed. The string `unavailable` lists metrics without a value.
 */

/** A parsed payload of a device's `state` topic. */
export type ReadingJson = Record<string, unknown>;

const MS_PER_S = 1_000;
const UNAVAILABLE = 'unavailable';
const HEADER = new Set(['ts', 'seq', 'boot', 'tq']);

/** Encodes readings as a SenML pack. Every reading must have a timestamp. */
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
  const metrics = Object.entries(reading).filter(([name]) => !HEADER.has(name) && name !== DECLARE_KEY);
  const units = new Map(Object.entries(readDeclared(reading)?.units ?? {}));
  // The list is separated by spaces, so a name with one gets a record of its own.
  const unavailable = metrics.filter(([name, value]) => value === null && !name.includes(' ')).map(([name]) => name);
  return [
    ...metrics.filter(([name]) => !unavailable.includes(name)),
    ...(unavailable.length === 0 ? [] : [[UNAVAILABLE, unavailable.join(' ')] as const]),
  ].map(([n, value]) => {
    if (typeof value === 'boolean') return { n, vb: value };
    if (typeof value === 'string') return { n, vs: value };
    const u = units.get(n) ?? metricOf(n)?.senmlUnit;
    return { n, ...(u === undefined ? {} : { u }), v: value };
  });
}

/** Strict JSON of any size. Throws READING_NOT_JSON, READING_TOO_LARGE. */
export function parseSenmlJson(payload: Uint8Array): unknown {
  let json: unknown;
  try {
    json = JSON.parse(Buffer.from(payload).toString('utf8'));
  } catch (cause) {
    throw new LatticeError('READING_NOT_JSON', `${messageOf(cause)}.`, { cause });
  }
  assertNesting(json, 'READING_TOO_LARGE', 'The payload');
  return json;
}
