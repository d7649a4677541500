import type { FieldValue } from '../../engine/index.ts';
import { addWhole, type Kind } from '../operators.ts';

export interface Step {
  timeNs: bigint;
  value: FieldValue;
}

/** Takes one series' points in order and returns at most one point for each. */
export type Transformer = (point: Step) => Step | undefined;

export interface TransformOptions {
  kind: Kind;
  unitNs: bigint;
  isDescending: boolean;
  /** The window size of moving_average. */
  size: number;
}

const TRANSFORMERS: Readonly<Record<string, (options: TransformOptions) => Transformer>> = {
  derivative: (options) => derivative(options, false),
  non_negative_derivative: (options) => derivative(options, true),
  difference: (options) => difference(options, false),
  non_negative_difference: (options) => difference(options, true),
  moving_average: movingAverage,
  cumulative_sum: cumulativeSum,
  elapsed,
};

export function isTransform(name: string): boolean {
  return Object.hasOwn(TRANSFORMERS, name);
}

export function transformerFor(name: string, options: TransformOptions): Transformer {
  return (TRANSFORMERS[name] as (options: TransformOptions) => Transformer)(options);
}

/** Computes over consecutive points; for duplicate timestamps only the first point counts. */
function pairwise(compute: (previous: Step, current: Step) => FieldValue | undefined): Transformer {
  let previous: Step | undefined;
  return (current) => {
    if (previous === undefined) previous = current;
    if (previous.timeNs === current.timeNs) return undefined;
    const value = compute(previous, current);
    previous = current;
    return value === undefined ? undefined : { timeNs: current.timeNs, value };
  };
}

function derivative({ kind, unitNs, isDescending }: TransformOptions, isNonNegative: boolean): Transformer {
  return pairwise((previous, current) => {
    const change = Number(minus(kind, current.value, previous.value));
    if (isNonNegative && change < 0) return undefined;
    const elapsedNs = Number(current.timeNs - previous.timeNs) * (isDescending ? -1 : 1);
    return change / (elapsedNs / Number(unitNs));
  });
}

function difference({ kind }: TransformOptions, isNonNegative: boolean): Transformer {
  return pairwise((previous, current) => {
    const change = minus(kind, current.value, previous.value);
    return isNonNegative && change < 0 ? undefined : change;
  });
}

function plus(kind: Kind, a: FieldValue, b: FieldValue): number | bigint {
  return kind === 'integer' ? addWhole(a as number, b as number) : Number(a) + Number(b);
}

function minus(kind: Kind, a: FieldValue, b: FieldValue): number | bigint {
  return plus(kind, a, -(b as number));
}

function movingAverage({ kind, size }: TransformOptions): Transformer {
  const values: FieldValue[] = [];
  let count = 0;
  let sum: number | bigint = 0;
  return ({ timeNs, value }) => {
    const at = count % size;
    count++;
    sum = plus(kind, sum, value);
    if (count > size) sum = minus(kind, sum, values[at] as FieldValue);
    values[at] = value;
    return count < size ? undefined : { timeNs, value: Number(sum) / size };
  };
}

function cumulativeSum({ kind }: TransformOptions): Transformer {
  let sum: number | bigint = 0;
  return ({ timeNs, value }) => {
    sum = plus(kind, sum, value);
    return { timeNs, value: sum };
  };
}

function elapsed({ unitNs }: TransformOptions): Transformer {
  let previousNs: bigint | undefined;
  return ({ timeNs }) => {
    const value = previousNs === undefined ? undefined : Number((timeNs - previousNs) / unitNs);
    previousNs = timeNs;
    return value === undefined ? undefined : { timeNs, value };
  };
}
