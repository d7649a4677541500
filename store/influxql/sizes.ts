import type { ResultValue } from './result.ts';

/** Estimated V8 heap sizes, for the query memory budget. */
export const BYTES = {
  /** The syntax tree and its rewritten copies, per character of the query. */
  character: 64,
  /** A column expanded from a wildcard, with its plan and compiled functions. */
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
  /** One window's result. */
  result: 80,
  /** A value buffered by a function such as mode(). */
  sample: 120,
} as const;

const POINTER_BYTES = 8;

export function rowBytes(values: readonly ResultValue[]): number {
  let bytes: number = BYTES.point;
  for (const value of values) bytes += valueBytes(value);
  return bytes;
}

export function valueBytes(value: ResultValue): number {
  if (value === null) return POINTER_BYTES;
  return typeof value === 'string' ? BYTES.value + value.length : BYTES.value;
}
