import type { Span } from '../../../core/base/time/index.ts';
import type { Measurement, Rollup } from '../../engine/index.ts';
import type { Grid } from './grid.ts';
import type { VectorCall } from './vector-fold.ts';

export interface FoldRange {
  /** Both ends are inclusive. */
  fromNs: bigint;
  toNs: bigint;
}

/** A part of the queried range, read from `rollup` if set, otherwise from raw readings. */
export interface Part extends FoldRange {
  rollup?: Rollup;
}

/** Functions computable from rollups. Selectors also need GROUP BY time, or they would return a point's timestamp. */
const ROLLED_UP: ReadonlySet<string> = new Set(['count', 'sum', 'mean', 'spread']);
const ROLLED_UP_BY_TIME: ReadonlySet<string> = new Set([...ROLLED_UP, 'min', 'max', 'last']);
/** The shortest time span read from rollups; for shorter ones, raw readings are just as fast. */
const SPAN_NS_MIN = 1_800_000_000_000n;
/** Windows at least this long use rollups even if they start inside a rollup's bucket, as a day at UTC+05:30 does. */
const WINDOW_NS_MIN = 86_400_000_000_000n;
const NS_PER_MS = 1_000_000n;

/**
 * Splits a range into parts, using the coarsest verified rollups that fit the windows, and raw readings elsewhere. Results match
 * those from raw readings, apart from summation order.
 */
export function partsOf(
  measurement: Pick<Measurement, 'rollups'>,
  calls: readonly VectorCall[],
  range: FoldRange,
  grid: Grid | undefined,
): Part[] {
  const names = grid === undefined ? ROLLED_UP : ROLLED_UP_BY_TIME;
  if (!calls.every(({ name, field }) => names.has(name) && field.type === 'float')) return [range];
  let parts: Part[] = [range];
  for (const rollup of measurement.rollups()) {
    const bucketNs = BigInt(rollup.bucketMs) * NS_PER_MS;
    const isFit = grid === undefined || (grid.lengthNs % bucketNs === 0n && grid.offsetNs % bucketNs === 0n);
    if (!isFit && grid.lengthNs < WINDOW_NS_MIN) continue;
    parts = parts.flatMap((part) => (part.rollup ? part : splitBy(part, rollup, bucketNs, isFit ? undefined : grid)));
  }
  return parts;
}

/** The hours whose rollups are known to match the readings, which shows that no reading in them has expired. */
export function matchedHours(measurement: Measurement): Span[] {
  return (
    measurement
      .rollups()
      .find(({ level }) => level === '1h')
      ?.verified() ?? []
  );
}

/**
 * Splits a range into parts to read from the verified buckets of `rollup`, and the parts between them. With a `grid`, a bucket that
 * straddles two GROUP BY windows is not used.
 */
function splitBy({ fromNs, toNs }: Part, rollup: Rollup, bucketNs: bigint, grid?: Grid): Part[] {
  const parts: Part[] = [];
  let nextNs = fromNs;
  for (const [fromMs, toMs] of rollup.verified()) {
    const limitNs = earlier(BigInt(toMs) * NS_PER_MS, toNs + 1n);
    for (let atNs = later(BigInt(fromMs) * NS_PER_MS, fromNs); atNs < limitNs;) {
      const startNs = ceiled(atNs, bucketNs);
      atNs = grid ? earlier(limitNs, ceiled(atNs + 1n - grid.offsetNs, grid.lengthNs) + grid.offsetNs) : limitNs;
      const endNs = floored(atNs, bucketNs);
      if (endNs - startNs < SPAN_NS_MIN) continue;
      if (startNs > nextNs) parts.push({ fromNs: nextNs, toNs: startNs - 1n });
      parts.push({ fromNs: startNs, toNs: endNs - 1n, rollup });
      nextNs = endNs;
    }
  }
  if (nextNs <= toNs) parts.push({ fromNs: nextNs, toNs });
  return parts;
}

const later = (a: bigint, b: bigint): bigint => (a > b ? a : b);
const earlier = (a: bigint, b: bigint): bigint => (a < b ? a : b);
const floored = (timeNs: bigint, unitNs: bigint): bigint => timeNs - (((timeNs % unitNs) + unitNs) % unitNs);
const ceiled = (timeNs: bigint, unitNs: bigint): bigint => -floored(-timeNs, unitNs);
