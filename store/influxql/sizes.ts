import type { ResultValue } from './result.ts';

/** Estimates of what the objects of a query take on V8's heap, for the memory budget. */
export const BYTES = {
  /** The syntax tree and its rewritten copies, per character of the query. */
  character: 64,
  /** A column that a wildcard stands for: planned, compiled and with its functions. */
  column: 1_000,
  /** A selected series with its cursor, and a group of series with its tags. */
  series: 200,
  group: 500,
  /** A point or a row, without its values. */
  point: 144,
  /** A number in a row. */
  value: 24,
  /** The state of one function in one window. */
  window: 160,
  /** What it comes to. */
  result: 80,
  /** A value that a function such as mode() keeps. */
  sample: 120,
} as const;

const POINTER_BYTES = 8;

/** A point or a row with these values. */
export function rowBytes(values: readonly ResultValue[]): number {
  let bytes: number = BYTES.point;
  for (const value of values) bytes += valueBytes(value);
  return bytes;
}

export function valueBytes(value: ResultValue): number {
  if (value === null) return POINTER_BYTES;
  return typeof value === 'string' ? BYTES.value + value.length : BYTES.value;
}
