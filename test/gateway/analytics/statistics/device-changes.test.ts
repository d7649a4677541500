import { expect, it } from 'vitest';
import { DeviceChanges } from '../../../../gateway/analytics/statistics/device-changes.ts';
import { DeviceRow } from '../../../../gateway/series/index.ts';

it('ranks a renamed device by its change since before the rename', () => {
  const changes = new DeviceChanges();
  changes.note(new DeviceRow('home', 'old').shapeOf({ t: 0 }), 0, [10], 0, 0);
  changes.snapshot(0);
  changes.note(new DeviceRow('home', 'new').shapeOf({ t: 0 }), 0, [15], 0, 60_000);
  changes.move('home', 'old', 'new');
  expect(changes.snapshot(60_000).get('home/t')?.[0]).toEqual([{ device: 'new', from: 10, to: 15 }]);
});
