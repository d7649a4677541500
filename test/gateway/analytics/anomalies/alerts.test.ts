import { Registry } from 'prom-client';
import { expect, it } from 'vitest';
import { alertSchema } from '../../../../core/protocol/index.ts';
import { Alerts, anomaliesConfigSchema } from '../../../../gateway/analytics/anomalies/index.ts';
import { decoder } from '../../../core/inputs/support.ts';
import { batchOf } from '../../series/batch-of.ts';

/** Feeds 100 constant readings, then a jump. */
function watch(alerts: Alerts): void {
  for (let second = 0; second <= 100; second++) {
    const metrics = { temperature: second === 100 ? 60 : 20 };
    const identity = { seq: undefined, boot: undefined, timeQuality: 'sync' } as const;
    alerts.noteBatch(batchOf([{ site: 'home', device: 'oven', tsMs: second * 1_000, ...identity, metrics }]));
  }
}

it('a gateway publishes its alerts under the device, and counts those that found no broker', async () => {
  const published: [string, unknown][] = [];
  const options = { gatewayId: 'gateway-1', config: anomaliesConfigSchema.parse({}) };
  watch(new Alerts({ ...options, publish: async (topic, text) => void published.push([topic, JSON.parse(text)]) }));
  expect(published.map(([topic]) => topic)).toEqual(['mesh/v1/home/oven/alert']);
  expect(alertSchema.parse(published[0]?.[1])).toMatchObject({
    state: 'open',
    value: 60,
    expected: 20,
    by: 'gateway-1',
  });

  const alone = new Alerts({ ...options, publish: () => Promise.reject(new Error('away')) });
  watch(alone);
  await Promise.resolve();
  const registry = new Registry();
  alone.fillMetrics(registry);
  const page = await registry.metrics();
  expect(page).toContain('lattice_alerts_total 1\n');
  expect(page).toContain('lattice_alerts_unsaid_total 1\n');
});

it('a gateway with detection disabled publishes nothing', () => {
  const published: string[] = [];
  const config = anomaliesConfigSchema.parse({ enabled: false });
  watch(new Alerts({ gatewayId: 'g', config, publish: async (topic) => void published.push(topic) }));
  expect(published).toEqual([]);
});

it.each<[string, (value: number) => unknown]>([
  ['den/sensor/living_room_temperature/state', (value) => value],
  ['tele/den/SENSOR', (Temperature) => ({ BME280: { Temperature }, TempUnit: 'F' })],
])('raises an alert for a device decoded from %s', (topic, payloadOf) => {
  const published: unknown[] = [];
  const publish = async (to: string, text: string): Promise<void> => void published.push([to, JSON.parse(text)]);
  const alerts = new Alerts({ gatewayId: 'g', config: anomaliesConfigSchema.parse({}), publish });
  const decode = decoder();
  decode('homeassistant/sensor/den/a/config', { dev_cla: 'temperature', unit_of_meas: '°F', stat_t: topic });
  for (let second = 0; second <= 100; second++) {
    const { site, device, reading } = decode(topic, payloadOf(second === 100 ? 140 : 68))[0]!;
    alerts.noteBatch(batchOf([{ ...reading!, site, device, tsMs: second * 1_000 }]));
  }
  expect(published).toMatchObject([['mesh/v1/home/den/alert', { metric: 'temperature', value: 60, expected: 20 }]]);
});
