import { hash } from 'node:crypto';
import { z } from 'zod';
import { erasureSchema, msOf } from '../history/index.ts';
import { isMeshName, type Point } from '../protocol/index.ts';
import { HOUR_MS } from '../time/units.ts';

/* The requests by which a site keeps the hub's copy of its history equal to its own. See docs/design/hub.md. */

export const SUSPECTS_MAX = 5_000;
/** Starts the problem that a site reports, and that the hub repeats in exports and records. */
export const DIFFERS = 'The site and its hub have different readings';
/** Holds the tokens of requests and applied edits. They are in the store, so that they are restored or lost with its readings. */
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
/** A reading to delete: if the site has it, unless it has this fingerprint; otherwise only if it has, where 0 matches any. */
const suspect = z.tuple([z.string(), z.number(), z.boolean()]);
export type Suspect = z.infer<typeof suspect>;

const task = z.discriminatedUnion('type', [
  z.object({ type: z.literal('edit'), id: z.string(), edit, isRepeated: z.boolean() }),
  z.object({ type: z.literal('compare'), windows: z.array(z.tuple([span, z.number(), z.number()])).max(28) }),
  z.object({ type: z.literal('prune'), span, suspects: z.array(suspect).max(SUSPECTS_MAX) }),
  /** With `isOrdered`, it has all of the site's readings in each of its milliseconds. */
  z.object({ type: z.literal('write'), span, isOrdered: z.boolean().optional() }),
  /** The tokens of all renames and merges that the site has. */
  z.object({ type: z.literal('align'), moves: z.array(z.number()).max(5_000) }),
]);
export type Task = z.infer<typeof task>;

/** One line of JSON. The readings of a `write` follow it. */
export const requestSchema = z.object({
  task,
  /** The hub stores `token` with the readings. If it lacks `after`, an earlier token, it has lost data. */
  token: z.uint32(),
  after: z.uint32().optional(),
  /** One side keeps only numbers, to the millisecond and about 12 digits. */
  isNumeric: z.boolean(),
});
export type HistoryRequest = z.infer<typeof requestSchema>;

/**
 * An acknowledgement's first byte. For a comparison, a WINDOW byte for each window follows. For an edit or a write, 1 follows if the
 * hub may have left a part of it out.
 */
export const VERDICT = { done: 0, busy: 1, lost: 2, numeric: 3, unsupported: 4 } as const;
/** A `shared` window differs too, but the hub may rightly have more in it. */
export const WINDOW = { equal: 0, different: 1, shared: 2 } as const;

export const hashOf = (text: string): number => Number.parseInt(hash('sha1', text).slice(0, 12), 16);

/** VictoriaMetrics keeps 12 digits. */
export const tokenOf = (editId: string): number => hashOf(editId) % 1e12;

/** For each name in the moves, all names that they connect it with. */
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

/** Each distinct value of the points, by a text that both sides derive alike. */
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

/** Independent of order. Rounded numbers cannot be hashed, so they go into a sum with a weight for each device, time and field. */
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
