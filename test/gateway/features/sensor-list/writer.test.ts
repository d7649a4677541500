import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { outputOf } from '../../../../core/clients/store-client/index.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import type { DeviceEntry } from '../../../../gateway/devices/registry/index.ts';
import { sensorList } from '../../../../gateway/features/sensor-list/feature.ts';
import { SensorListWriter } from '../../../../gateway/features/sensor-list/index.ts';
import { sensorsOf } from '../../../../gateway/features/sensor-list/sensors.ts';
import type { Services } from '../../../../gateway/wiring/index.ts';
import { SITE, startBroker } from '../../../broker/support/harness.ts';
import { gatewayAt } from '../../lone-gateway.ts';

const entryOf = (metrics: DeviceEntry['metrics']) => ({ metrics }) as DeviceEntry;

test('writes each change as one series, after an outage too, and an unchanged list every six hours', async () => {
  const clock = new VirtualClock(1_800_000_000_000);
  const points: Point[] = [];
  const stored = ['live'];
  let isDown = true;
  let [count, joining] = [0, 0];
  let fields = ['co2', 'co2~raw', 'seq'];
  const write = async (batch: readonly Point[]) => {
    if (isDown) throw new Error('down');
    points.push(...batch);
    return { rejected: [] };
  };
  const stopped = new AbortController();
  onTestFinished(() => stopped.abort());
  const writer = new SensorListWriter({
    site: 'home',
    names: () => [{ site: 'home', device: 'live' }],
    deviceCount: () => (count += joining),
    entryIn: (_, device) => (device === 'live' ? entryOf({ co2: clock.monotonicMs() }) : undefined),
    labels: { isLoaded: true, labelOf: () => undefined },
    source: {
      async *rows() {},
      devices: async () => stored,
      fields: async () => new Map(fields.map((name) => [name, true])),
    },
    outputs: [{ store: { write }, descriptor: outputOf({}) }],
    clock,
    log: pino({ level: 'silent' }),
  });
  void writer.run(stopped.signal);
  const after = async (minutes: number) => {
    for (let step = 0; step < 20; step++) {
      clock.advance(minutes * 3_000);
      await new Promise(setImmediate);
    }
    for (const { tags } of points) expect(tags).toEqual({ site: 'home' });
    return points.splice(0).map(({ fields }) => fields['list_device'] ?? 'end');
  };
  expect(await after(2)).toEqual([]);
  isDown = false;
  expect(await after(2)).toEqual(['live', 'end']);
  stored.push('imported');
  expect(await after(2)).toEqual(['imported', 'live', 'end']);
  expect(await after(350)).toEqual([]);
  expect(await after(20)).toEqual(['imported', 'live', 'end']);
  // InfluxDB lists a new device before its points are visible.
  stored.splice(1, 1, 'late');
  fields = [];
  expect(await after(2)).toEqual(['live', 'end']);
  fields = ['co2'];
  expect(await after(3)).toEqual(['late', 'live', 'end']);
  // While many devices are joining, the writer postpones its check for changes to the sensor list, but only by a minute.
  joining = 1_000;
  stored.pop();
  writer.wake();
  expect(await after(0.5)).toEqual([]);
  expect(await after(1)).toEqual(['live', 'end']);
});

test('a lone gateway writes the list', async () => {
  const written = Promise.withResolvers<Point>();
  const start = (site: Services) => {
    vi.spyOn(site.state.devices, 'names').mockReturnValue([{ site: SITE, device: 'lamp' }] as never);
    vi.spyOn(site.devices, 'entryIn').mockReturnValue(entryOf({ power: 9 }));
    vi.spyOn(site.store, 'write').mockImplementation(async ([point]) => {
      if (point?.measurement === 'lattice_sensors') written.resolve(point);
      return { rejected: [] };
    });
    return sensorList.start(site);
  };
  await gatewayAt((await startBroker()).port, [{ ...sensorList, start }]);
  expect((await written.promise).fields).toMatchObject({ list_device: 'lamp', list_quantity: 'power' });
});

test.each([
  ['battery', 80, 'battery'],
  ['battery', 3.6, '-'],
  ['temp_f', 70, 'temperature'],
  ['target_temperature', 21, '-'],
  ['power', true, '-'],
  ['garage_door', true, 'door'],
  ['door_count', 7, '-'],
])('%s of %s goes into the column %s', (metric, value, quantity) => {
  expect(sensorsOf('a', entryOf({ [metric]: value }))).toMatchObject([{ quantity }]);
});
