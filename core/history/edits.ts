import { z } from 'zod';
import {
  fnv1a,
  MEASUREMENTS,
  matchesPattern,
  type Point,
  rawFieldOf,
  rollupField,
  textField,
} from '../protocol/index.ts';
import { erasureSchema, HEADER_FIELDS, isWholeReading, selectsField, selectsValue } from './erasure.ts';

/*
 * The effect of deletions, renames and merges on one reading. Every writer of readings uses these functions, so an edit applies to
 * exactly the readings that arrived before it, whenever they are written. See docs/design/edits.md.
 */

export const pointEditSchema = z.union([
  erasureSchema.extend({ kind: z.literal('delete'), devices: z.array(z.string()) }),
  z.object({ kind: z.enum(['rename', 'merge']), atMs: z.number(), from: z.string(), to: z.string() }),
]);
export type PointEdit = z.output<typeof pointEditSchema>;

export const msOf = ({ timeNs }: Pick<Point, 'timeNs'>): number =>
  Number((timeNs < 0n ? timeNs - 999_999n : timeNs) / 1_000_000n);

/** Whether the edit is a deletion whose devices and time range include a reading. */
export function covers(edit: PointEdit, device: string | undefined, atMs: number): boolean {
  if (edit.kind !== 'delete' || atMs < edit.fromMs || atMs >= edit.toMs) return false;
  return device !== undefined && edit.devices.some((pattern) => matchesPattern(pattern, device));
}

/**
 * Applies edits to a reading, in order. Returns the remaining values under the device's present name or, if none remain, a point that
 * records the deletion (see `markOf`). `timeAt` gives the timestamp that the reading had when an edit was made.
 */
export function applyEdits<T extends PointEdit>(
  point: Point,
  edits: readonly T[],
  timeAt?: (edit: T) => number,
): Point {
  const { measurement, timeNs } = point;
  let { tags, fields } = point;
  for (const edit of edits) {
    if (edit.kind !== 'delete' && edit.from === tags['device']) tags = { ...tags, device: edit.to };
    if (edit.kind !== 'delete' || !covers(edit, tags['device'], timeAt?.(edit) ?? msOf(point))) continue;
    const deleted = Object.keys(fields)
      .filter((name) => selectsField(edit, name) && selectsValue(edit, fields[name]))
      .flatMap((name) => [name, textField(name), rawFieldOf(name)]);
    if (deleted.length === 0 && !isWholeReading(edit)) continue;
    const left = Object.entries(fields).filter(([name]) => !deleted.includes(name));
    if (left.every(([name]) => HEADER_FIELDS.has(name))) return markOf({ tags, timeNs }, edit, deletedFields(fields));
    fields = Object.fromEntries(left);
  }
  return { measurement, tags, fields, timeNs };
}

/**
 * Builds a mark: a point that records what one deletion does to one reading. It has the reading's timestamp, so writing it twice changes
 * nothing.
 */
export function markOf(
  reading: Pick<Point, 'tags' | 'timeNs'>,
  edit: { atMs: number },
  fields: Point['fields'],
): Point {
  const tags = { ...reading.tags, edit: String(edit.atMs) };
  return { measurement: MEASUREMENTS.deletion, tags, fields, timeNs: reading.timeNs };
}

/** The fields of a deleted reading's mark: the counts that `lattice status` adds up, and a digest to recognize a resend. */
export function deletedFields(fields: Point['fields'], isWhole = true): Record<string, bigint> {
  return {
    ...(isWhole && { readings: BigInt('tq' in fields), numbered: BigInt('seq' in fields) }),
    ...((fields['tq'] ?? 'none') !== 'none' && { digest: BigInt(digestOf(fields)) }),
  };
}

/** Hashes the values from before calibration and the range check, whose settings may change between a reading and its resend. */
export function digestOf(fields: Point['fields']): number {
  const sent = Object.entries(fields)
    .filter(([name]) => name !== 'unavailable' && !(rawFieldOf(name) in fields))
    .map(([name, value]) => `${name.replace(rawFieldOf(''), '')},${value}`);
  return fnv1a(sent.sort().join());
}

/**
 * A deletion scans the stores repeatedly until it is finished, but must spare readings that arrived after it was requested. Returns the
 * marker points that make the `unfinished` deletions skip this reading. Write them before the reading.
 */
export function keepMarks(point: Point, unfinished: readonly PointEdit[]): Point[] {
  return unfinished
    .filter((edit) => point.measurement === MEASUREMENTS.reading && covers(edit, point.tags['device'], msOf(point)))
    .map((edit) => markOf(point, edit, { kept: Object.keys(point.fields).join() }));
}

/** Passed to `markOf` in place of a specific deletion, for a marker point that may apply to any deletion. */
export const ANY_EDIT = { atMs: 0 };

/**
 * Builds a marker point that makes deletions requested before `receivedMs` skip this reading. Write it before the reading, so that a
 * deletion that is still running never finds the reading without its marker.
 */
export function arrivalMark(point: Point, receivedMs: number): Point {
  return markOf(point, ANY_EDIT, { kept: Object.keys(point.fields).join(), receivedMs });
}

/**
 * Adapts a deletion of raw readings to a rollup point. If the point's bucket overlaps the deleted time range, the result deletes all rollup
 * fields of each metric whose minimum or maximum the deletion matches, or that `isStale`.
 */
export function ofRollup(
  edit: PointEdit,
  { fields }: Point,
  bucketMs: number,
  isStale?: (metric: string) => boolean,
): PointEdit {
  if (edit.kind !== 'delete') return edit;
  const metrics = Object.keys(fields).filter((name) => {
    const metric = name.slice(0, name.lastIndexOf('_'));
    const extremes = [fields[rollupField(metric, 'min')], fields[rollupField(metric, 'max')]];
    return selectsField(edit, metric) && (isStale?.(metric) || extremes.some((value) => selectsValue(edit, value)));
  });
  const { kind, devices, atMs, fromMs, toMs } = edit;
  return { kind, devices, atMs, metrics, fromMs: fromMs - bucketMs + 1, toMs };
}
