import { expect, test } from 'vitest';
import { calibrated } from '../../firmware-shim/settings.ts';

test.each([
  ['temperature', 4, { offset: 1 }, 5],
  ['temperature', -127, { offset: 1 }, -127],
  ['temperature', -127, { scale: 0.1 }, -12.7],
  ['humidity', 99, { offset: 3 }, 100],
  ['humidity', 6_553.5, { offset: 3 }, null],
])('calibrates a %s of %d with %j to %s', (metric, raw, by, value) => {
  expect(calibrated({ [metric]: raw }, { calibration: { [metric]: by } })).toEqual({ [metric]: value });
});
