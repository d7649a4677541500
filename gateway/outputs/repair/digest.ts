import { quoteIdentifier, quoteLiteral } from '../../../core/clients/store-client/index.ts';
import { isView, type Point, ROLLUP_LEVELS, rollupField } from '../../../core/protocol/index.ts';
import type { ExactSeries } from './side.ts';

export interface RepairField {
  name: string;
  type: 'float' | 'integer' | 'string' | 'boolean';
}

export interface RepairPlace {
  policy: string;
  measurement: string;
  fields: readonly RepairField[];
}

/** A half-open time range. */
export type Stretch = readonly [fromMs: number, toMs: number];

/** Per field, for one device and window: the count, the sum, and the largest magnitude. */
type Digest = readonly { count: number; sum: number; scale: number }[];

/** Digests by time window and device; see `cellKey`. */
export type Digests = ReadonlyMap<string, Digest>;

const GROUP = 'device';

const cellKey = (windowMs: number, device: string): string => `${windowMs}/${device}`;

export function cellOf(key: string): { windowMs: number; device: string } {
  const slash = key.indexOf('/');
  return { windowMs: Number(key.slice(0, slash)), device: key.slice(slash + 1) };
}

/**
 * The query for per-device digests. They are counts and sums, since InfluxQL has no hash function. Callers pass a few fields at a
 * time to keep statements short.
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
  // Rollups cannot answer `first`, so the store then reads the points themselves, which may be damaged or outlive damaged rollups.
  if (fields[0]?.type === 'float') calls.push(`first(${quoteIdentifier(fields[0].name)}) AS f`);
  return (
    `SELECT ${calls.join(', ')} FROM ${sourceOf(policy, measurement)} ` +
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

/** The (time window, device) keys for which `other` may lack data or has different values. */
export function lackingIn(other: Digests, own: Digests): string[] {
  return [...own].flatMap(([key, digest]) => (isSame(digest, other.get(key)) ? [] : [key]));
}

/** Relative tolerance, since floating-point sums depend on the order of addition. */
const ROUNDING = 1e-13;

function isSame(own: Digest, other: Digest | undefined): boolean {
  return own.every(({ count, sum, scale }, at) => {
    const there = other?.[at];
    if (there?.count !== count) return count === 0;
    return Math.abs(there.sum - sum) <= ROUNDING * count * Math.max(scale, there.scale);
  });
}

/** Whether `other` has more points than `own`, or rollups of more readings. */
export function hasMore(other: Digest, own: Digest, { policy, fields }: RepairPlace): boolean {
  const isRollup = ROLLUP_LEVELS.some((level) => level === policy);
  return fields.some(({ name }, at) => {
    const size = isRollup && name.endsWith(rollupField('', 'count')) ? 'sum' : 'count';
    return (other[at]?.[size] ?? 0) > (own[at]?.[size] ?? 0);
  });
}

/** The values of `points` that `held` has no value for. */
export function absentFrom(
  held: readonly Point[],
  points: readonly Point[],
  keyOf = ({ tags, timeNs }: Point): string => `${timeNs} ${JSON.stringify(tags)}`,
): Point[] {
  const known = new Map(held.map((point) => [keyOf(point), point.fields]));
  return points.flatMap((point) => {
    const there = known.size > 0 && known.get(keyOf(point));
    if (!there) return point;
    const absent = Object.entries(point.fields).filter(([name]) => !Object.hasOwn(there, name));
    return absent.length > 0 ? { ...point, fields: Object.fromEntries(absent) } : [];
  });
}

function isNumeric(type: RepairField['type']): boolean {
  return type === 'float' || type === 'integer';
}

/** Selects the devices' points with all tags. An empty list selects all devices. */
export function pointsStatement(
  { policy, measurement }: RepairPlace,
  [fromMs, toMs]: Stretch,
  devices: readonly string[],
): string {
  const quoted = devices.map((device) => `"${GROUP}" = ${quoteLiteral(device)}`);
  return (
    `SELECT * FROM ${sourceOf(policy, measurement)} ` +
    `WHERE time >= ${fromMs}ms AND time < ${toMs}ms${quoted.length === 0 ? '' : ` AND (${quoted.join(' OR ')})`} GROUP BY *`
  );
}

export const groupOf = (tags: Readonly<Record<string, string>>): string => tags[GROUP] ?? '';

/** The source for a FROM clause. If a view has the measurement's name, it uses a regular expression, which matches only stored data. */
export function sourceOf(policy: string, measurement: string): string {
  return `${quoteIdentifier(policy)}.${isView(measurement) ? `/^${measurement}$/` : quoteIdentifier(measurement)}`;
}
