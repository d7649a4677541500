import { afterEach, beforeEach, expect, it } from 'vitest';
import { alertRuleChangeSchema } from '../../../../../core/protocol/alerts/alert-rules.ts';
import type { MetricValue } from '../../../../../core/protocol/index.ts';
import { Site } from '../site.ts';

let site: Site;
beforeEach(async () => {
  site = await Site.start();
  await site.label('barn', { label: 'barn (5 °C)' });
});
afterEach(() => site.stop());

const texts = async () =>
  (await site.settle(site.service.history({ limit: 9, units: 'us' }))).map(({ text }) => text).reverse();

async function report(values: Record<string, MetricValue>, device = 'barn'): Promise<void> {
  site.send(device, values);
  await site.pass(2_000);
}

it.each<[string, Record<string, MetricValue>[], string[]]>([
  [
    'any temperature < 0',
    [{ 'air.temperature': -5 }, { 'air.temperature': 5 }],
    ['Air temperature is 23 °F, below 32 °F', 'Air temperature is back at 41 °F'],
  ],
  ['delta.temperature > 5', [{ 'delta.temperature': 10 }], ['Delta temperature is 18 °F, above 9 °F']],
  ['contact == 0', [{ contact: false }, { contact: true }], ['Contact is open', 'Contact is no longer open']],
  ['battery low', [{ battery: 12 }], ['battery 12%']],
  [
    'temperature > 5 and leak == true',
    [{ temperature: 10, leak: true }, { leak: false }],
    [
      'Temperature is 50 °F, above 41 °F; Leak is wet',
      'no longer the case: Temperature is above 41 °F and Leak is wet',
    ],
  ],
  ['mode != eco', [{ mode: '5 °C $&' }, { mode: 'eco' }], ['Mode is 5 °C $&, not eco', 'Mode is again eco']],
])('words %s for people, and not for programs', async (when, readings, expected) => {
  await site.add({ when, label: 'My rule' });
  for (const values of readings) await report(values);
  expect(await texts()).toEqual(expected.map((text) => `barn (5 °C): ${text}`));
  expect(JSON.stringify(site.sent)).not.toMatch(/°F|My rule/);
});

it.each([
  ...['>= 10', '<= 10', '== 10', '!= 0'].map((test) => `temperature ${test}`),
  'any temperature > 5 or any temperature < -5',
  'not any temperature < 5',
  'temperature - dew_point > 2',
  'temperature > temperature@shed',
])('leaves no °C in any text of %s', async (when) => {
  await report({ temperature: 5 }, 'shed');
  await site.add({ when, device: 'room' });
  for (const temperature of [10, 0, 20]) await report({ temperature, dew_point: 1 }, 'room');
  expect((await texts()).join()).toContain('is 50 °F');
  expect((await texts()).join()).not.toContain('°C');
});

it("uses each device's own label and polarity", async () => {
  await site.label('d1', { label: 'Back door' });
  await report({ contact: true }, 'd1');
  site.devices.get('d1')!.states = { contact: 'open/closed' };
  await site.add({ when: 'contact == true and contact@d1 == true', device: 'barn' });
  await report({ contact: true });
  expect(await texts()).toEqual(['barn (5 °C): Contact is closed; Contact of Back door is open']);
});

it('stores a breach as facts, without a text', async () => {
  await site.add({ when: 'leak == true and temperature < 5' });
  await report({ leak: true, temperature: 1 });
  const { mirror } = site.service.engine;
  const alerts = [...mirror.rules.values()].flatMap((rule) => [...mirror.alertsOf(rule).values()]);
  expect(alerts).toMatchObject([{ phase: 'firing', cause: { breaches: expect.any(Array) } }]);
  expect(alerts[0]).not.toHaveProperty('detail');
  expect(await texts()).toEqual(['barn (5 °C): Leak is wet; Temperature is 33.8 °F, below 41 °F']);
});

it('lists every breach of a long condition, for more devices than one write can hold', async () => {
  const metrics = ['soil_temperature', 'air_temperature', 'dew_point', 'humidity'];
  await site.add({ when: metrics.map((metric) => `${metric} > 1`).join(' and ') });
  const values = Object.fromEntries(metrics.map((metric) => [metric, 86 / 9]));
  await report(values);
  expect(site.sent[0]?.summary).toContain('Relative humidity is 9.555555556 %');
  for (let at = 0; at < 1_000; at++) site.send(`device-${at}`, values);
  await site.pass(5_000);
  expect(site.sent.map(({ count }) => count).reduce((a, b) => a + b)).toBe(1_001);
  expect(site.errors).toEqual([]);
});

it('keeps an alert through a new label, and the label through other edits', async () => {
  await site.add({ when: 'temperature > 5' });
  await report({ temperature: 10 });
  for (const change of [{ label: 'Too warm' }, { severity: 'info' }])
    await site.settle(site.service.edit('rule', alertRuleChangeSchema.parse(change), 'ada'));
  expect((await site.settle(site.service.view(undefined, 'metric'))).active).toMatchObject([
    { rule: 'rule', ruleLabel: 'Too warm', text: 'barn (5 °C): Temperature is 10 °C, above 5 °C' },
  ]);
  expect(site.sent).toHaveLength(1);
});

it('warns about a state word in a condition', async () => {
  await report({ contact: false });
  expect((await site.add({ when: 'contact == open' })).warnings).toEqual([
    'contact is true or false, and never equals open.',
  ]);
});

it('omits a location that the label already has', async () => {
  await site.label('gh2_door', { label: 'Greenhouse 2 door', location: 'Greenhouse 2' });
  await site.add({ when: 'battery low' });
  await report({ battery: 12 }, 'gh2_door');
  expect(await texts()).toEqual(['Greenhouse 2 door: battery 12%']);
});

it.each(['Temperature is 9 °C, above 8 °C', 'a: Contact is false; 2 still firing', 'temperature > 5', 'shed'])(
  'leaves the label %j as it is',
  async (label) => {
    await site.label('barn', { label });
    await site.label('shed', { label: 'Other' });
    await report({ temperature: 5 }, 'shed');
    await site.add({ when: 'temperature > temperature@shed', device: 'barn' });
    await report({ temperature: 10 });
    expect(await texts()).toEqual([
      `${label}: Temperature is 50 °F, Temperature of Other is 41 °F (temperature > temperature@shed)`,
    ]);
  },
);
