import type { Measurement, Rollup } from '../../engine/index.ts';
import type { Grid } from './grid.ts';
import type { VectorCall } from './vector-fold.ts';

export interface FoldRange {
  /** Both ends belong to it. */
  fromNs: bigint;
  toNs: bigint;
}

/** A part of the time that is asked for, and the rollup that answers for it; without one, the readings do. */
export interface Part extends FoldRange {
  rollup?: Rollup;
}

/** Functions for which rollups say enough, and those that also need windows, since they would give the stamp of a point. */
const ROLLED_UP: ReadonlySet<string> = new Set(['count', 'sum', 'mean', 'spread']);
const ROLLED_UP_BY_TIME: ReadonlySet<string> = new Set([...ROLLED_UP, 'min', 'max', 'last']);
/** Of less the readings are read as quickly. */
const SPAN_NS_MIN = 1_800_000_000_000n;
const NS_PER_MS = 1_000_000n;

/**
 * Where to read what a statement asks for: the longest buckets that fit into its windows, and readings where there are none, or none that are known to be
 * right. The answer is the same as from the readings alone, but for the order in which a sum adds them up.
 */
export function partsOf(
  measurement: Measurement,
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
    if (isFit) parts = parts.flatMap((part) => (part.rollup === undefined ? splitBy(part, rollup, bucketNs) : [part]));
  }
  return parts;
}

function splitBy({ fromNs, toNs }: Part, rollup: Rollup, bucketNs: bigint): Part[] {
  const parts: Part[] = [];
  let nextNs = fromNs;
  for (const [fromMs, toMs] of rollup.verified()) {
    const startNs = later(BigInt(fromMs) * NS_PER_MS, ceiled(fromNs, bucketNs));
    const endNs = earlier(BigInt(toMs) * NS_PER_MS, floored(toNs + 1n, bucketNs));
    if (endNs - startNs < SPAN_NS_MIN) continue;
    if (startNs > nextNs) parts.push({ fromNs: nextNs, toNs: startNs - 1n });
    parts.push({ fromNs: startNs, toNs: endNs - 1n, rollup });
    nextNs = endNs;
  }
  if (nextNs <= toNs) parts.push({ fromNs: nextNs, toNs });
  return parts;
}

const later = (a: bigint, b: bigint): bigint => (a > b ? a : b);
const earlier = (a: bigint, b: bigint): bigint => (a < b ? a : b);
const floored = (timeNs: bigint, unitNs: bigint): bigint => timeNs - (((timeNs % unitNs) + unitNs) % unitNs);
const ceiled = (timeNs: bigint, unitNs: bigint): bigint => -floored(-timeNs, unitNs);
