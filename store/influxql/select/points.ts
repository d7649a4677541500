import { compareBytes } from '../../../core/inputs/line-protocol/index.ts';
import type { FieldValue } from '../../engine/index.ts';
import type { Kind } from '../operators.ts';
import type { ResultValue } from '../result.ts';
import { rowBytes, valueBytes } from '../sizes.ts';
import type { Tags } from './tags.ts';

export interface Point {
  name: string;
  tags: Tags;
  timeNs: bigint;
  /** Null for an empty window, or a subquery row without a value. */
  value: FieldValue | null;
  /** The values of the other fields and tags selected with this point, in the order of Options.beside. */
  beside: readonly ResultValue[];
}

/** Points sorted by measurement, group and time. */
export interface Stream {
  kind: Kind;
  points: Point[];
}

export function pointBytes({ value, beside }: Point): number {
  return valueBytes(value) + rowBytes(beside);
}

export function isSameSeries(a: Point, b: Point): boolean {
  return a.name === b.name && a.tags.id === b.tags.id;
}

/** Orders by measurement and tags; reversed for ORDER BY time DESC, as in influxd. */
export function compareSeries(a: Point, b: Point, isDescending: boolean): number {
  const order = compareBytes(a.name, b.name) || compareBytes(a.tags.id, b.tags.id);
  return isDescending ? -order : order;
}

/** Groups points by series, in order of first appearance. */
export function bySeries(points: readonly Point[]): Point[][] {
  const all = new Map<string, Point[]>();
  let last: Point[] | undefined;
  for (const point of points) {
    if (last === undefined || !isSameSeries(last[0] as Point, point)) {
      const key = `${point.name}\0${point.tags.id}`;
      last = all.get(key) ?? [];
      all.set(key, last);
    }
    last.push(point);
  }
  return [...all.values()];
}
