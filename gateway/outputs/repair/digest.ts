import { quoteIdentifier } from '../../../core/store-client/index.ts';
import type { ExactSeries } from './side.ts';

export interface RepairField {
  name: string;
  type: 'float' | 'integer' | 'string' | 'boolean';
}

/** A measurement in a retention policy. */
export interface RepairPlace {
  policy: string;
  measurement: string;
  fields: readonly RepairField[];
}

/** From one stamp up to and without another, ms. */
export type Stretch = readonly [fromMs: number, toMs: number];

/** What a store has of one device in one window of time: per field how many values, their sum, and the greatest there may be. */
export type Digest = readonly { count: number; sum: number; scale: number }[];

/** Digests by window and device. */
export type Digests = ReadonlyMap<string, Digest>;

/** The tag that series are grouped by. */
const GROUP = 'device';

export const cellKey = (windowMs: number, device: string): string => `${windowMs}/${device}`;

export function cellOf(key: string): { windowMs: number; device: string } {
  const slash = key.indexOf('/');
  return { windowMs: Number(key.slice(0, slash)), device: key.slice(slash + 1) };
}

/**
 * Both sides can be asked for this, whatever engine they are: InfluxQL has no hash, but sums, which differ when a value does. They are made of
 * some fields at a time, since a statement of a hundred is long enough.
 */
export function digestStatement(
  { policy, measurement, fields }: RepairPlace,
  [fromMs, toMs]: Stretch,
  windowMs: number,
): string {
  const calls = fields.flatMap(({ name, type }, at) => {
    const field = quoteIdentifier(name);
    const count = `count(${field}) AS c${at}`;
    return isNumeric(type)
      ? [count, `sum(${field}) AS s${at}`, `min(${field}) AS l${at}`, `max(${field}) AS h${at}`]
      : [count];
  });
  return (
    `SELECT ${calls.join(', ')} FROM ${quoteIdentifier(policy)}.${quoteIdentifier(measurement)} ` +
    `WHERE time >= ${fromMs}ms AND time < ${toMs}ms GROUP BY time(${windowMs}ms), "${GROUP}" fill(none)`
  );
}

const NS_PER_MS = 1_000_000n;

export function digestsIn(answer: readonly ExactSeries[], fields: readonly RepairField[]): Digests {
  const digests = new Map<string, Digest>();
  for (const { tags, columns, rows } of answer) {
    const places = fields.map((_, at) => ['c', 's', 'l', 'h'].map((letter) => columns.indexOf(`${letter}${at}`)));
    for (const { timeNs, values } of rows) {
      const at = (place: number | undefined): number => Number(values[place ?? -1] ?? 0);
      const digest = places.map(([count, sum, least, greatest]) => ({
        count: at(count),
        sum: at(sum),
        scale: Math.max(Math.abs(at(least)), Math.abs(at(greatest))),
      }));
      digests.set(cellKey(Number(timeNs / NS_PER_MS), tags[GROUP] ?? ''), digest);
    }
  }
  return digests;
}

/** The cells of one side that the other has not, or not so. What the other has beyond them is none of it. */
export function lackingIn(other: Digests, own: Digests): string[] {
  return [...own].flatMap(([key, digest]) => (isSame(digest, other.get(key)) ? [] : [key]));
}

/** Of the greatest value that a window may have, times its values: sums in another order differ in their last digits. */
const ROUNDING = 1e-13;

function isSame(own: Digest, other: Digest | undefined): boolean {
  return own.every(({ count, sum, scale }, at) => {
    const there = other?.[at];
    if (there === undefined || there.count < count) return count === 0;
    // It has more: what is here may be among it, and when it is not, the way back brings the rest.
    if (there.count > count) return true;
    return Math.abs(there.sum - sum) <= ROUNDING * count * Math.max(scale, there.scale);
  });
}

function isNumeric(type: RepairField['type']): boolean {
  return type === 'float' || type === 'integer';
}

/** Points of some devices with all their tags; of all when none are named. */
export function pointsStatement(
  { policy, measurement }: RepairPlace,
  [fromMs, toMs]: Stretch,
  devices: readonly string[],
): string {
  const quoted = devices.map((device) => `"${GROUP}" = '${device.replace(/['\\]/g, '\\$&')}'`);
  return (
    `SELECT * FROM ${quoteIdentifier(policy)}.${quoteIdentifier(measurement)} ` +
    `WHERE time >= ${fromMs}ms AND time < ${toMs}ms${quoted.length === 0 ? '' : ` AND (${quoted.join(' OR ')})`} GROUP BY *`
  );
}

export const groupOf = (tags: Readonly<Record<string, string>>): string => tags[GROUP] ?? '';
