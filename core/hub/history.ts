import { hash } from 'node:crypto';
import { z } from 'zod';
import { HOUR_MS } from '../base/time/units.ts';
import { erasureSchema, msOf } from '../history/index.ts';
import { isMeshName, type Point } from '../protocol/index.ts';

/* The requests by which a site keeps the hub's copy of its history equal to its own. See docs/design/hub.md. */

export const SUSPECTS_MAX = 5_000;
/**
 * The measurement in which the hub stores an id (token) for each request and edit that it has run. Tokens share the store with the
 * readings, so a missing token shows that readings were lost too.
 */
export const TOKENS = 'lattice_hub_sync';
const HASHES = 2 ** 48;
const METADATA = new Set(['seq', 'boot', 'tq']);

const time = z.int().min(-9e12).max(9e12);
const span = z.tuple([time, time]).refine(([from, to]) => from < to && to - from <= HOUR_MS);
const name = z.string().refine(isMeshName);
const patterns = z.array(z.string().max(1_024)).max(1_000);
const edit = z.union([
  erasureSchema.extend({ kind: z.literal('delete'), devices: patterns, metrics: patterns.optional() }),
  z.object({ kind: z.enum(['rename', 'merge']), atMs: time, from: name, to: name }).refine((is) => is.from !== is.to),
]);
/**
 * A reading that may be stale at the hub: [its device and timestamp (`keyOf`), a hash of its values, whether the site has a reading with
 * that key]. If the site has one, the hub deletes its copy if the hash differs. If not, the hub deletes its copy if the hash matches, or is
 * given as 0.
 */
const suspect = z.tuple([z.string(), z.number(), z.boolean()]);
export type Suspect = z.infer<typeof suspect>;

const task = z.discriminatedUnion('type', [
  z.object({ type: z.literal('edit'), id: z.string(), edit, isRepeated: z.boolean() }),
  z.object({ type: z.literal('compare'), windows: z.array(z.tuple([span, z.number(), z.number()])).max(28) }),
  z.object({ type: z.literal('prune'), span, suspects: z.array(suspect).max(SUSPECTS_MAX) }),
  /**
   * `isOrdered` promises that the site's readings of one millisecond are never split between requests. With `isFillOnly`, the hub replaces
   * none of its values.
   */
  z.object({ type: z.literal('write'), span, isOrdered: z.boolean().optional(), isFillOnly: z.boolean().optional() }),
  /** `moves` identifies every rename and merge in the site's edit log, each by `tokenOf` its id. */
  z.object({ type: z.literal('align'), moves: z.array(z.number()).max(5_000) }),
]);
export type Task = z.infer<typeof task>;

/** One line of JSON. The readings of a `write` follow it. */
export const requestSchema = z.object({
  task,
  /**
   * An id for this request, which the hub stores alongside the readings. `after` is the id of an earlier request: if that id is missing
   * from the hub's store, the hub has lost data.
   */
  token: z.uint32(),
  after: z.uint32().optional(),
  /** Set if the site or the hub runs on VictoriaMetrics, which keeps only numbers, with about 12 digits and millisecond timestamps. */
  isNumeric: z.boolean(),
});
export type HistoryRequest = z.infer<typeof requestSchema>;

/**
 * The first byte of the hub's acknowledgement. For a comparison, a WINDOW byte for each window follows. For an edit or a write, a second
 * byte with the value 1 means that the hub may have applied it only in part.
 */
export const VERDICT = { done: 0, busy: 1, lost: 2, numeric: 3, unsupported: 4 } as const;
/** The result of comparing a time window. `shared`: it differs, but the hub may hold extra readings, as from before a reinstallation. */
export const WINDOW = { equal: 0, different: 1, shared: 2 } as const;

export const hashOf = (text: string): number => Number.parseInt(hash('sha1', text).slice(0, 12), 16);

/** The token that identifies an edit at the hub. It has at most 12 digits, since VictoriaMetrics rounds longer numbers. */
export const tokenOf = (editId: string): number => hashOf(editId) % 1e12;

/** Groups the device names that renames and merges link. After a -> b and b -> c, each of the three names maps to all three. */
export function relatedNames(moves: readonly string[][]): Map<string, string[]> {
  const related = new Map<string, string[]>();
  for (const ends of moves) {
    const names = [...new Set(ends.flatMap((name) => related.get(name) ?? name))];
    for (const name of names) related.set(name, names);
  }
  return related;
}

export const keyOf = (point: Pick<Point, 'tags' | 'timeNs'>, isNumeric: boolean): string =>
  `${point.tags['device']} ${isNumeric ? msOf(point) : point.timeNs}`;

/** The distinct values of the points, keyed by a string that is the same at the site and at the hub. */
export function valuesOf(points: readonly Point[], isNumeric: boolean): Map<string, [field: string, value: number]> {
  const values = new Map<string, [string, number]>();
  for (const [field, value] of points.flatMap(({ fields }) => Object.entries(fields))) {
    const isText = typeof value === 'string';
    if (METADATA.has(field) || (isText && isNumeric)) continue;
    const number = Number(value);
    values.set(JSON.stringify([field, isText ? value : isNumeric ? Math.fround(number) : number]), [field, number]);
  }
  return values;
}

export const byKey = (points: readonly Point[], isNumeric: boolean): Map<string, Point[]> =>
  Map.groupBy(points, (point) => keyOf(point, isNumeric));

export const fingerprintOf = (points: readonly Point[], isNumeric: boolean, key = ''): number =>
  hashOf(key + [...valuesOf(points, isNumeric).keys()].sort().join());

/**
 * A digest of the points that does not depend on their order. Numbers that a store may have rounded cannot be hashed, so they go into a
 * weighted sum instead, with a weight for each device, time and field.
 */
export function digestOf(points: readonly Point[], isNumeric: boolean): [hash: number, sum: number] {
  let [hashes, sum] = [0, 0];
  for (const [key, same] of byKey(points, isNumeric)) {
    if (!isNumeric) hashes = (hashes + fingerprintOf(same, false, key)) % HASHES;
    for (const [field, value] of isNumeric ? valuesOf(same, true).values() : []) {
      const weight = hashOf(`${key} ${field}`);
      hashes = (hashes + weight) % HASHES;
      sum += (weight % 2 ? 1 : -1) * (1 + weight / HASHES) * Math.asinh(value);
    }
  }
  return [hashes, sum];
}
