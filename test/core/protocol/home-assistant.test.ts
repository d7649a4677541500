import { expect, it } from 'vitest';
import { DISCOVERY_FORMS, discoveryMessages } from '../../../core/protocol/index.ts';

it.each(DISCOVERY_FORMS)('announces a device to %s as the golden file says', async (form) => {
  const messages = discoveryMessages(
    {
      site: 'home',
      device: 'pi.kitchen',
      hasAvailability: true,
      softwareVersion: '1.2.3',
      meta: {
        name: 'Kitchen',
        manufacturer: 'lattice-shim',
        model: 'linux arm64',
        software: '0.1.0',
        source: 'sensor',
        area: 'Ground floor',
      },
      metrics: { temperature: 21.5, temperature_2: 35, door: true, under_voltage: false, mode: 'eco', drops: 3 },
    },
    form,
  );
  const text = messages.map(({ topic, payload }) => `${topic}\n${JSON.stringify(payload, null, 2)}\n`).join('');
  await expect(text).toMatchFileSnapshot(`golden/${form}.txt`);
});

it('gives two sensors of a kind distinct names', () => {
  const [message] = discoveryMessages(
    {
      site: 'home',
      device: 'boiler',
      hasAvailability: true,
      softwareVersion: '1.2.3',
      meta: undefined,
      metrics: { temperature: 60, temperature_2: 35 },
    },
    'home-assistant',
  );
  const sensors = Object.values(message?.payload['cmps'] as Record<string, { name: string }>);
  expect(sensors.map(({ name }) => name)).toEqual(['Temperature', 'Temperature 2']);
});

it.each(DISCOVERY_FORMS)('gives no two sensors one id, nor two devices one topic: %s', (form) => {
  const named = [
    ['a', 'b_c', 'd'],
    ['a_b', 'c', 'd'],
    ['a_b', 'c_d', 'e'],
    ['a_b_c', 'd', 'e'],
    ['a', 'b', 'c_d'],
    ['a', 'b.c', 'd'],
  ] as const;
  const messages = named.flatMap(([site, device, metric]) =>
    discoveryMessages(
      { site, device, hasAvailability: true, softwareVersion: '1', meta: undefined, metrics: { [metric]: 1 } },
      form,
    ),
  );
  expect(new Set(messages.map(({ topic }) => topic)).size).toBe(named.length);
  const ids = messages.flatMap(({ payload }) => JSON.stringify(payload).match(/"uniq_id":"[^"]*"/) ?? []);
  expect(new Set(ids).size).toBe(named.length);
});
