import { expect, test } from 'vitest';
import { operationFor } from '../../../store/influxql/operators.ts';

test.each([
  ['-', 9_007_199_254_740_995n, 9_007_199_254_740_993n, 2],
  ['-', 1_767_571_200_000_000_001n, 1_767_571_200_000_000_000n, 1],
  ['+', -9_223_372_036_854_775_808n, 9_223_372_036_854_775_807n, -1],
  ['*', 9_007_199_254_740_993n, 0, 0],
  ['*', 3, 4, 12],
] as const)('whole numbers beyond 2^53 lose no digits: %s', (op, a, b, result) => {
  expect(operationFor(op, 'integer', 'integer', true).apply(a, b)).toBe(result);
});
