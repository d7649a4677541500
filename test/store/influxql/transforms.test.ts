import { expect, test } from 'vitest';
import { transformerFor } from '../../../store/influxql/functions/index.ts';

const STAMP_NS = 1_767_571_200_000_000_001n;

test.each([
  ['derivative', [STAMP_NS, STAMP_NS + 3n], 3],
  ['difference', [STAMP_NS, STAMP_NS + 3n], 3],
  ['moving_average', [STAMP_NS, 1, 2], 1.5],
] as const)('%s() of whole numbers beyond 2^53 loses no digits', (name, values, result) => {
  const transform = transformerFor(name, { kind: 'integer', unitNs: 1n, isDescending: false, size: 2 });
  const steps = values.map((value, at) => transform({ timeNs: BigInt(at), value }));
  expect(steps.at(-1)?.value).toBe(result);
});
