import { expect, test } from 'vitest';
import type { DeviceEntry } from '../../../../../gateway/devices/registry/index.ts';
import { parseCondition, type Rule, selectorOf } from '../../../../../gateway/features/alerts/core/index.ts';
import { checkRule } from '../../../../../gateway/features/alerts/setup/warnings.ts';

const hall = { device: 'hall', metrics: { temperature: 4 } } as unknown as DeviceEntry;
const devices = new Map([['hall', hall]]);
const sources = { devices, locationOf: () => undefined, detector: undefined, gateways: [], reports: [] };

// A device or metric that was only written to the store is not among the sources.
test.each([
  ['temperature > 8', 'cellar', true],
  ['silent', 'cellar', true],
  ['humidity > 80', 'hall', true],
  ['temperature > 8', '*', false],
  ['humidity > 80 or temperature > 8', 'hall', false],
  ['(temperature@hall > 8)', 'cellar', false],
])('says whether "%s" on %s has nothing to watch', (when, device, expected) => {
  const rule = {
    name: 'a',
    when,
    condition: parseCondition(when),
    selector: selectorOf({ devices: [device] }),
  } as Rule;
  expect(checkRule(rule, sources).isUnmatched ?? false).toBe(expected);
});
