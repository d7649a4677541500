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

it("follows a metric across a device's shapes, and after its index was reused", () => {
  const changes = new DeviceChanges();
  const [a, b] = [new DeviceRow('home', 'a'), new DeviceRow('home', 'b')];
  changes.note(a.shapeOf({ t: 0, h: 0 }), 1, [7, 7], 0, 0);
  changes.forget(new Set([1]));
  changes.note(b.shapeOf({ t: 0 }), 0, [100], 0, 0);
  changes.note(a.shapeOf({ t: 0, h: 0 }), 1, [1, 2], 0, 0);
  changes.snapshot(0);
  changes.note(a.shapeOf({ on: true, h: 0, t: 0 }), 1, [1, 4, 3], 0, 60_000);
  expect([...changes.snapshot(60_000)].map(([key, [ranked]]) => [key, ranked])).toEqual([
    ['home/t', [{ device: 'a', from: 1, to: 3 }]],
    ['home/h', [{ device: 'a', from: 2, to: 4 }]],
  ]);
});
