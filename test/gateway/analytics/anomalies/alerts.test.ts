import { Registry } from 'prom-client';
import { expect, it } from 'vitest';
import { alertSchema } from '../../../../core/protocol/index.ts';
import { Alerts, anomaliesConfigSchema } from '../../../../gateway/analytics/anomalies/index.ts';

/** A jump after a hundred quiet readings. */
function watch(alerts: Alerts): void {
  for (let second = 0; second <= 100; second++) {
    const metrics = { temperature: second === 100 ? 60 : 20 };
    const identity = { seq: undefined, boot: undefined, timeQuality: 'sync' } as const;
    alerts.note({ site: 'home', device: 'oven', tsMs: second * 1_000, ...identity, metrics });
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

it('a gateway that is told not to look says nothing', () => {
  const published: string[] = [];
  const config = anomaliesConfigSchema.parse({ enabled: false });
  watch(new Alerts({ gatewayId: 'g', config, publish: async (topic) => void published.push(topic) }));
  expect(published).toEqual([]);
});
