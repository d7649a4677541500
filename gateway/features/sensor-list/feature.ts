import { outputOf } from '../../../core/clients/store-client/index.ts';
import { deviceKey } from '../../../core/protocol/index.ts';
import { openSource } from '../../history/index.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';
import { pricesIn } from '../prices/prices.ts';
import { SensorListWriter } from './index.ts';

const NEEDS = ['cluster', 'copies', 'devices', 'readings', 'settings', 'state', 'store'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** The leader stores each sensor's label, unit and quantity, for Grafana. */
export const sensorList = defineFeature({ name: 'sensor-list', needs: NEEDS, start });

function start({
  config,
  readings,
  clock,
  log,
  cluster,
  devices,
  state,
  store,
  copies,
  settings,
}: Given): Running | undefined {
  if (outputOf(config.store).language === undefined) return undefined;
  const { site } = config;
  const { labels, entryIn } = devices;
  const names = () => state.devices.names();
  const deviceCount = () => readings.live.registry.size;
  const outputs = [store, ...copies]
    .map((store, at) => ({ store, descriptor: outputOf(config.copies[at - 1] ?? config.store) }))
    .filter(({ descriptor }) => descriptor.language !== undefined);
  const tariff = () => ({ timeZone: settings.current.timeZone, prices: pricesIn(settings.record) ?? [] });
  const calibrations = (device: string, metric: string) => state.settings.calibrations(deviceKey(site, device), metric);
  const facts = { site, names, deviceCount, entryIn, labels, tariff, calibrations };
  let tenure: AbortController | undefined;
  let writer: SensorListWriter | undefined;
  labels.onChange(() => writer?.wake());
  state.settings.onChange(() => writer?.wake());
  settings.onRecord(() => writer?.wake());
  const onLeadership = (token: number | undefined): void => {
    tenure?.abort();
    if (token === undefined) return;
    tenure = new AbortController();
    const { source, readers } = openSource({ site, store: config.store, clock });
    for (const reader of readers) tenure.signal.addEventListener('abort', () => reader.close());
    writer = new SensorListWriter({ ...facts, source, outputs, clock, log });
    void labels.load();
    void writer.run(tenure.signal);
  };
  const unsubscribe = cluster.agreement.onLeadership(onLeadership);
  return {
    onEdit(event) {
      if (event.kind === 'move' || event.kind === 'remove') writer?.wake();
      if (event.kind === 'history') writer?.wake(event.devices);
    },
    stop() {
      unsubscribe();
      tenure?.abort();
    },
  };
}
