import { expect, test } from 'vitest';
import type { Reading } from '../../../core/protocol/index.ts';
import { DeviceTable } from '../../../dashboards/console/model/devices.ts';

test('shows a device with metric settings as the gateway republishes it, not as it sent its readings', () => {
  const devices = new DeviceTable();
  const now = { wallMs: 1, monotonicMs: 1 };
  const settings = { level: { scale: 0.1, unit: 'cm', label: 'Tank' } };
  devices.decoded('d', { readings: 1, values: { level: 12.3 }, settings }, now);
  devices.reading('d', { metrics: { level: 123 } } as unknown as Reading, now);
  expect(devices.row('d', now)).toMatchObject({
    readings: 1,
    values: { level: 12.3 },
    units: { level: 'cm' },
    labels: { level: 'Tank' },
  });
});

test('drops the value of a removed formula', () => {
  const devices = new DeviceTable();
  const now = { wallMs: 1, monotonicMs: 1 };
  devices.decoded('d', { readings: 1, values: { a: 1, b: 2 }, settings: { b: { formula: '2 * a' } } }, now);
  devices.decoded('d', { readings: 1, values: { a: 3 }, settings: {} }, now);
  expect(devices.row('d', now)?.values).toEqual({ a: 3 });
});
