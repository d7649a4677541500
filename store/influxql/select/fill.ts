import { LatticeError } from '../../../core/base/errors/index.ts';
import type { FieldValue } from '../../engine/index.ts';
import type { Fill } from '../ast.ts';
import type { QueryLimits } from '../context.ts';
import { castTo, type Kind, narrow } from '../operators.ts';
import { TIME_MIN_NS } from '../plan/index.ts';
import type { Reader } from '../reader.ts';
import { rowBytes } from '../sizes.ts';
import type { Options, Run } from './options.ts';
import { bySeries, type Point, type Stream } from './points.ts';
import { magnitude, offsetAt, windowOf } from './windows.ts';

/** Fills every window of the range; a series without points stays absent. Throws QUERY_LIMIT. */
export function fillWindows(stream: Stream, fill: Fill, options: Options, { context, reader }: Run): Point[] {
  const filler = new Filler(stream.kind, fill, options, context.limits.queryBucketsMax);
  const all: Point[] = [];
  for (const points of bySeries(stream.points)) {
    for (const point of filler.fill(points, reader)) all.push(point);
    // Checks the row limit after each series, since a hundred series with a point each may fill millions of windows.
    reader.assertRoom(all.length);
  }
  return all;
}

class Filler {
  readonly #kind: Kind;
  readonly #fill: Fill;
  readonly #options: Options;
  readonly #bucketsMax: number;
  readonly #lengthNs: bigint;
  readonly #firstNs: bigint;
  readonly #lastNs: bigint;

  constructor(kind: Kind, fill: Fill, options: Options, bucketsMax: number) {
    this.#kind = kind;
    this.#fill = fill;
    this.#options = options;
    this.#bucketsMax = bucketsMax;
    this.#lengthNs = options.interval?.lengthNs ?? 1n;
    const [from, to] = [windowOf(options, options.fromNs).startNs, windowOf(options, options.toNs).startNs];
    [this.#firstNs, this.#lastNs] = options.isDescending ? [to, from] : [from, to];
  }

  fill(points: readonly Point[], reader: Reader): Point[] {
    const { isDescending, timeZone } = this.#options;
    const filled: Point[] = [];
    let at = 0;
    let previous: Point | undefined;
    const [first] = points as [Point, ...Point[]];
    let timeNs = this.#firstNs === TIME_MIN_NS ? windowOf(this.#options, first.timeNs).startNs : this.#firstNs;
    let zone = offsetAt(timeZone, timeNs);
    for (;;) {
      const next = points[at];
      const isOver = isDescending ? timeNs < this.#lastNs || this.#lastNs === TIME_MIN_NS : timeNs > this.#lastNs;
      if (next === undefined && isOver) return filled;
      if (next === undefined || (isDescending ? next.timeNs < timeNs : next.timeNs > timeNs)) {
        reader.hold(rowBytes(first.beside));
        filled.push({
          name: first.name,
          tags: first.tags,
          timeNs,
          value: this.#gap(timeNs, previous, next),
          beside: first.beside.map(() => null),
        });
      } else {
        filled.push(next);
        previous = next;
        at++;
      }
      if (filled.length > this.#bucketsMax) throw tooMany(filled.length, this.#bucketsMax);
      timeNs += isDescending ? -this.#lengthNs : this.#lengthNs;
      if (timeZone === undefined) continue;
      const nextZone = offsetAt(timeZone, timeNs - 1n);
      if (nextZone === zone) continue;
      if (magnitude(zone - nextZone) < this.#lengthNs) timeNs += zone - nextZone;
      zone = nextZone;
    }
  }

  #gap(timeNs: bigint, previous: Point | undefined, next: Point | undefined): FieldValue | null {
    if (typeof this.#fill === 'number') {
      if (this.#kind === 'string') return '';
      return this.#kind === 'boolean' ? false : castTo(this.#fill, this.#kind);
    }
    if (previous === undefined || previous.value === null) return null;
    if (this.#fill === 'previous') return previous.value;
    if (this.#fill !== 'linear' || next === undefined || next.value === null) return null;
    return this.#between(timeNs, previous, next);
  }

  /** Linear interpolation by window number. */
  #between(timeNs: bigint, previous: Point, next: Point): FieldValue | null {
    if (this.#kind !== 'float' && this.#kind !== 'integer') return null;
    const windowAt = (ns: bigint): number => Number(ns / this.#lengthNs);
    const start = Number(previous.value);
    const slope = (Number(next.value) - start) / (windowAt(next.timeNs) - windowAt(previous.timeNs));
    const value = slope * (windowAt(timeNs) - windowAt(previous.timeNs)) + start;
    return this.#kind === 'float' ? value : narrow(BigInt(Math.trunc(value)));
  }
}

/** Throws QUERY_LIMIT for a range with too many windows, before anything is read. */
export function checkBuckets(options: Options, { queryBucketsMax }: QueryLimits): void {
  if (options.interval === undefined || options.fromNs === TIME_MIN_NS) return;
  const first = windowOf(options, options.fromNs).startNs;
  const last = windowOf(options, options.toNs - 1n).startNs;
  const buckets = (last - first + options.interval.lengthNs) / options.interval.lengthNs;
  if (buckets > queryBucketsMax) throw tooMany(Number(buckets), queryBucketsMax);
}

function tooMany(buckets: number, bucketsMax: number): LatticeError {
  return new LatticeError('QUERY_LIMIT', `max-select-buckets limit exceeded: (${buckets}/${bucketsMax})`);
}
