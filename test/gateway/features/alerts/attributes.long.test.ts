import { afterEach, beforeEach, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { RECORDS } from '../../../../core/hub/records.ts';
import { displayUnit } from '../../../../core/protocol/units/index.ts';
import { isSilenced, selectorText } from '../../../../gateway/features/alerts/core/index.ts';
import { rulesOf } from '../../../../gateway/features/reports/index.ts';
import { Site } from './site.ts';

const [MINUTE, HOUR] = [60_000, 3_600_000];
const RULE = { when: 'temperature > @max', where: ['type=freezer'] };
let site: Site;

const rule = () => site.service.state.rules.get('rule')!;
const set = (device: string, attributes: Record<string, string>) => site.label(device, { attributes }, 'device.set');
const news = () => site.sent.splice(0).map(({ state, summary }) => `${state}: ${summary}`);

beforeEach(async () => {
  site = await Site.start(['gateway-1']);
  await set('a', { type: 'freezer', max: '-15' });
  await set('b', { type: 'freezer', max: '-5' });
  await set('c', { type: 'fridge', max: '-15' });
  for (const device of ['a', 'b', 'c']) site.send(device, { temperature: -10 });
});
afterEach(async () => {
  await site.stop();
  expect(site.errors).toEqual([]);
});

it('gives each device its own limit, and follows a change without a reading', async () => {
  await site.add(RULE);
  await site.pass(2_000);
  expect(site.sent[0]).toMatchObject({ device: 'a', metric: 'temperature', value: -10, when: RULE.when });
  expect(news()).toEqual(['firing: a: Temperature is -10 °C, above -15 °C']);
  expect((await site.service.view(undefined, 'us')).active).toMatchObject([
    { ownWhen: 'temperature > -15', text: 'a: Temperature is 14 °F, above 5 °F' },
  ]);
  expect((await site.service.ofMetric({ device: 'b', metric: 'temperature' })).thresholds).toMatchObject([
    { value: -5 },
  ]);
  await set('a', { max: '0' });
  await set('b', { max: '-12' });
  await site.pass(2_000);
  expect(news().sort()).toEqual([
    'firing: b: Temperature is -10 °C, above -12 °C',
    'resolved: a: Temperature is back at -10 °C',
  ]);
});

it('reports the devices that it cannot watch, or no longer selects', async () => {
  await set('a', { max: '5 kg' });
  expect((await site.add(RULE)).warnings).toEqual([
    'The rule does not watch a: the attribute max is not a limit such as -15.5 or 41 °F.',
  ]);
  await site.pass(90_000, 1_000);
  expect(news()).toEqual(['firing: a is not watched by this rule: its attribute max is missing or not a number']);
  await set('a', { max: '0' });
  await set('b', { type: 'spare' });
  await site.pass(90_000, 1_000);
  expect(news()).toEqual([
    'resolved: a is now watched',
    expect.stringContaining('firing: b is no longer watched by this rule: the device has stopped matching'),
  ]);
});

it('silences the devices that match at the time, and for a user with a scope only theirs', async () => {
  await site.add({ when: 'temperature > 8' });
  const silenced = () => [...site.devices.keys()].filter((name) => isSilenced(rule(), name, site.clock.wallMs()));
  const silence = (where: string[], sees?: (name: string) => boolean) =>
    site.settle(site.service.silence('rule', { forMs: HOUR, where }, 'ada', sees));
  await expect(silence(['type=frezer'])).rejects.toThrow('No device matches type=frezer.');
  await set('imported', { type: 'oven' });
  await silence(['type=oven']);
  await silence(['type=freezer', 'name!=b']);
  await set('c', { type: 'Freezer' });
  await site.rename('b', 'd');
  expect(silenced()).toEqual(['a', 'c']);
  const [seen] = await site.service.rules((name) => name === 'c');
  expect(seen!.silences).toMatchObject([{ device: 'c', where: undefined }]);
  await site.settle(site.service.unsilence('rule', 'ada', { where: ['name!=d', 'TYPE=freezer'] }));
  await silence(['type=freezer'], (name) => name === 'c');
  expect(silenced()).toEqual(['c']);
});

it('keeps watching a device that is renamed into a negated pattern, also in the record', async () => {
  await site.add({ when: 'temperature > @max', where: ['type=freezer', 'name!=test-*'] });
  await site.rename('b', 'test-b');
  await site.pass(45_000, 500);
  news();
  site.send('test-b', { temperature: 0 });
  await site.pass(2_000);
  expect(news()).toEqual(['firing: test-b: Temperature is 0 °C, above -5 °C']);
  const { rules, unknown } = await site.settle(site.service.past(site.edits));
  expect(rules.at(-1)!.selector).toEqual(rule().selector);
  expect(unknown.filter(([, toMs]) => toMs > rule().createdAtMs)).toEqual([]);
});

it('shows a user with a scope their own matching devices, and no terms', async () => {
  await site.add(RULE);
  await site.pass(2_000);
  const viewOf = (...own: string[]) => site.service.view((name) => own.includes(name));
  expect(await viewOf('b', 'c')).toMatchObject({ rules: [{ device: 'b', where: undefined }], active: [] });
  expect(await viewOf('c')).toMatchObject({ rules: [], active: [] });
});

it('has the limit of each time in a monthly record, also at a hub', async () => {
  await site.add({ ...RULE, when: 'temperature > @max + 1' });
  const fromMs = site.clock.wallMs();
  for (const step of [
    () => set('a', { max: '-18' }),
    () => site.rename('a', 'z'),
    () => set('z', { note: 'x' }),
    () => set('z', { max: '' }),
  ]) {
    await site.pass(MINUTE, 5_000);
    await step();
  }
  await site.pass(MINUTE, 5_000);
  const [past, month] = [await site.settle(site.service.past(site.edits)), { fromMs, toMs: site.clock.wallMs() }];
  const rules = past.rules.map((each) => RECORDS.rule.parse({ ...each, selector: selectorText(each.selector) }));
  const atHub = { ...past, rules, places: past.places.map((each) => RECORDS.place.parse(each)) };
  expect(JSON.stringify(atHub.places)).not.toContain('note');
  for (const each of [past, atHub]) {
    const metric = { ...month, field: 'temperature', label: 'Temperature', unit: displayUnit('metric', 'temperature') };
    const limitsOf = (device: string) => rulesOf([{ ...each, device, ...month }], month).limitsOf(metric, undefined);
    const { limits, changes, unknown } = limitsOf('z');
    const minutes = (span: number[]) => span.map((ms) => Math.round((ms - fromMs) / MINUTE));
    expect(limits.map(({ value, during }) => [value, ...during!.flatMap(minutes)])).toEqual([
      [-14, 0, 1],
      [-17, 1, 4],
    ]);
    expect(changes.map(({ text }) => text)).toContain('Temperature above -17 °C: the limit of “rule” applies');
    expect([unknown.filter(([, toMs]) => toMs > fromMs), limitsOf('c').limits]).toEqual([[], []]);
  }
});

async function followsModel(seed: number): Promise<void> {
  const random = seededRandom(`attributes-${seed}`);
  const pick = <T>(all: readonly T[]): T => all[random.below(all.length)]!;
  const model = [
    { name: 'a', type: 'freezer', max: '-15', firmware: '', value: -10 },
    { name: 'b', type: 'freezer', max: '-5', firmware: '', value: -10 },
    { name: 'c', type: 'fridge', max: '-15', firmware: '', value: -10 },
  ];
  await site.add({ when: RULE.when, where: ['type=freezer', 'firmware!=2.*'], hysteresis: 0 });
  for (let step = 0; step < 40; step++) {
    const [device, kind] = [pick(model), pick(['max', 'max', 'type', 'firmware', 'value', 'value', 'name'] as const)];
    const { name } = device;
    for (const each of model) site.send(each.name, { temperature: each.value });
    await site.pass(1_000);
    if (kind === 'value') device.value = pick([-20, -10, 0]);
    else
      device[kind] = pick(
        {
          max: ['-15', '-5', '3', '', 'n/a'],
          type: ['freezer', 'FREEZER', ''],
          firmware: ['1.0', '2.0'],
          name: [`d${step}`],
        }[kind],
      );
    if (kind === 'value') site.send(name, { temperature: device.value });
    else if (kind === 'name') await site.rename(name, device.name);
    else if (kind === 'firmware') site.setFirmware(name, device.firmware);
    else await set(name, { [kind]: device[kind] });
    await site.pass(kind === 'name' ? 45_000 : 15_000, 500);
    const expected = model.flatMap(({ name, type, max, firmware, value }) => {
      if (type.toLowerCase() !== 'freezer' || firmware === '2.0') return [];
      return !/\d/.test(max) ? `${name} unset` : value > Number(max) ? `${name} warm` : [];
    });
    const open = [...site.service.state.alertsOf(rule())].flatMap(([key, { phase, end, noData }]) =>
      phase === 'over' || end || (noData && noData.cause !== 'unset')
        ? []
        : `${key.replace('?', '')} ${noData?.cause ?? 'warm'}`,
    );
    expect(open.sort(), `seed ${seed}, step ${step}: ${kind} of ${name}`).toEqual(expected.sort());
  }
}

it('follows a model through edits, readings and renames', () => followsModel(0));
it.each([...Array(30).keys()])('[full] follows the model with seed %i', (seed) => followsModel(seed + 1));
