import type { FieldType } from '../engine/index.ts';
import { accumulatorsFor, type VectorResult, type VectorWindow } from '../influxql/index.ts';

/**
 * The partial aggregates that each store computes for a function. Unlisted functions, such as median and percentile, need the raw
 * points.
 */
const PARTS: Readonly<Record<string, readonly string[]>> = {
  count: ['count'],
  sum: ['sum'],
  mean: ['sum', 'count'],
  min: ['min'],
  max: ['max'],
  first: ['first'],
  last: ['last'],
  spread: ['min', 'max'],
  stddev: ['count', 'mean', 'stddev'],
};

export function partsOf(name: string): readonly string[] | undefined {
  return Object.hasOwn(PARTS, name) ? PARTS[name] : undefined;
}

/** Combines several stores' partial aggregates. `answers` is indexed by store, then by partial aggregate. */
export function joinWindows(
  { name, type }: { name: string; type: FieldType },
  answers: readonly (readonly VectorWindow[][])[],
): VectorWindow[] {
  // Per window, the partial results of each store that has points in it.
  const found = new Map<number, VectorResult[][]>();
  for (const parts of answers) {
    const here = new Map<number, VectorResult[]>();
    for (const part of parts) {
      for (const result of part) {
        const results = here.get(result.window) ?? [];
        results.push(result);
        here.set(result.window, results);
      }
    }
    for (const [window, results] of here) found.set(window, [...(found.get(window) ?? []), results]);
  }
  return [...found].map(([window, results]) => ({ window, ...join(name, type, results) }));
}

function join(name: string, type: FieldType, stores: readonly VectorResult[][]): VectorResult {
  const sumOf = (part: number): number => stores.reduce((sum, results) => sum + Number(results[part]?.value), 0);
  switch (name) {
    case 'count':
    case 'sum':
      return { value: sumOf(0) };
    case 'mean':
      return { value: sumOf(0) / sumOf(1) };
    case 'stddev':
      return { value: joinedDeviation(stores) };
    default:
      return chosen(name, type, stores.flat());
  }
}

/** Applies a selector or spread to the partial results as if they were points. */
function chosen(name: string, type: FieldType, results: readonly VectorResult[]): VectorResult {
  const accumulator = accumulatorsFor(name, type)();
  for (const { value, timeNs } of results) accumulator.add(value, timeNs ?? 0n, undefined, NOTHING_BESIDE);
  const [outcome] = accumulator.finish();
  const { value, timeNs } = outcome as VectorResult;
  return { value, ...(timeNs === undefined ? {} : { timeNs }) };
}

const NOTHING_BESIDE = { besideOf: () => [] };

/** Parallel variance (Chan, Golub and LeVeque 1979). NaN for a single point. */
function joinedDeviation(stores: readonly VectorResult[][]): number {
  let [count, mean, squares] = [0, 0, 0];
  for (const results of stores) {
    const [some, itsMean, deviation] = results.map(({ value }) => Number(value)) as [number, number, number];
    const delta = itsMean - mean;
    const all = count + some;
    squares += (some > 1 ? deviation ** 2 * (some - 1) : 0) + (delta ** 2 * count * some) / all;
    mean += (delta * some) / all;
    count = all;
  }
  return count < 2 ? Number.NaN : Math.sqrt(squares / (count - 1));
}
