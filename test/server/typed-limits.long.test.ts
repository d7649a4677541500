import { afterAll, beforeAll, expect, it } from 'vitest';
import { callSite } from '../../cli/clients/gateway-api.ts';
import { ALERTS } from '../../core/operations/alerts.ts';
import { eventually } from '../support/eventually.ts';
import { TestSite } from '../support/in-process/index.ts';
import { connect } from './served-node.ts';

let site: TestSite;
let client: Awaited<ReturnType<typeof connect>>;

async function report(device: string, values: object): Promise<void> {
  client.publish(`mesh/v1/home/${device}/state`, JSON.stringify(values), { qos: 1 });
  await site.clock.advance(2_000);
}
const cli = (command: string, ...more: string[]) => site.node.cli(command, ...more);
const json = (command: string, ...more: string[]) => site.node.json(command, ...more);
const ruleNamed = async (name: string) => (await json('alert list')).rules.find((rule) => rule.name === name);
const firing = async (name: string): Promise<string[]> =>
  (await json('alert list')).active.flatMap(({ rule, state, device }) =>
    rule === name && state === 'firing' ? device : [],
  );

beforeAll(async () => {
  site = await TestSite.start();
  client = await connect(site.node, site.node.endpoints, { keepalive: 0 });
  await report('fridge', { temperature: '38 °F', humidity: 50, coil: { value: 30, unit: '°F' } });
  await cli('alert add old --hysteresis 1 --when', 'temperature > 30');
  await cli('site set --units us');
});
afterAll(async () => {
  await client.endAsync(true);
  await site.destroy();
});

it('refuses a bare limit in units that are not shown, and names both ways to write it', async () => {
  for (const command of ['alert add bare', 'alert edit old', 'automation add bare --device fridge'])
    await expect(cli(`${command} --when`, 'temperature > 41')).rejects.toThrow('Write 41 °F, or 41 °C (105.8 °F).');
  await expect(cli('alert edit old --hysteresis 2')).rejects.toThrow('Write 2 °F, or 2 °C (3.6 °F).');
  await expect(cli('metric set fridge temperature --max 100')).rejects.toThrow('needs a unit');
  await expect(cli('data delete --device fridge --metric temperature --below 20 --dry-run')).rejects.toThrow(
    'needs a unit',
  );
  await expect(cli('alert add wrong --when', 'humidity > 41 °F')).rejects.toThrow('cannot be compared with humidity');
  expect(await json('alert add damp --when', 'humidity > 80 or coil > 41')).toMatchObject({ name: 'damp' });
});

it('stores limits with units in the stored units, and alarms on them', async () => {
  expect(await cli('alert add warm --hysteresis 1.8F --when', 'temperature > 41 °F')).toContain('temperature > 41 °F');
  expect(await ruleNamed('warm')).toMatchObject({ when: 'temperature > 5', hysteresis: 1 });
  expect(await json('alert add coil --when', 'coil > 5C')).toMatchObject({ when: 'coil > 41' });
  const heater = ['temperature < 50F', '--until', 'temperature > 59°F', '--on-enter', 'publish heater/set ON'];
  expect(await json('automation add heat --device fridge --when', ...heater)).toMatchObject({
    when: 'temperature < 10',
    until: 'temperature > 15',
  });
  expect(await json('automation test heat --value temperature=95F')).toMatchObject({ state: 'off' });
  const { settings } = await json('metric set fridge temperature --min -40F --max 212F --offset 0.9F');
  expect(settings).toEqual({ min: -40, max: 100, offset: 0.5 });
  await report('fridge', { temperature: '70 °F' });
  await eventually(async () => expect(await firing('warm')).toEqual(['fridge']));
});

it('takes an attribute as a limit only with its unit', async () => {
  await cli('device set fridge --attribute max=41');
  await expect(cli('alert add own --when', 'temperature > @max')).rejects.toThrow(/attribute max of fridge.*41 °F/);
  await cli('device set fridge --attribute max=41F');
  await eventually(() => cli('alert add own --when', 'temperature > @max'));
  await expect(cli('device set fridge --attribute max=42')).rejects.toThrow('needs a unit');
  await report('fridge', { temperature: '71 °F' });
  await eventually(async () => expect(await firing('own')).toEqual(['fridge']));
});

it('checks the attributes of the devices that an edit adds to a rule', async () => {
  await report('cellar', { temperature: 10 });
  await cli('device set cellar --attribute min=41');
  await cli('alert add cold --device fridge --when', 'temperature < @min');
  await expect(cli('alert edit cold --device *')).rejects.toThrow('attribute min of cellar');
  await expect(cli('alert add cold --replace --when', 'temperature < @min')).rejects.toThrow('attribute min of cellar');
});

it('keeps the unit of a limit in the advice to watch every temperature', async () => {
  await report('porch', { temp_f: 40, temperature: 4 });
  expect(await cli('alert add porch --device porch --when', 'temp_f > 41')).toContain("'any temperature > 41 °F'");
});

it('keeps the meaning of a stored rule that is edited or written back', async () => {
  const options = { data: site.node.dataDir };
  const listed = await ruleNamed('old');
  expect(listed).toMatchObject({ when: 'temperature > 30', shown: { when: 'temperature > 86 °F' } });
  const same = { when: 'temperature > 30', hysteresis: 1 };
  expect(await callSite(options, ALERTS.add, { body: { ...listed, label: 'Hot', replace: true } })).toMatchObject(same);
  expect(await callSite(options, ALERTS.add, { body: { ...listed, name: 'copy' } })).toMatchObject(same);
  const changed = { ...listed, when: 'temperature > 90', replace: true };
  await expect(callSite(options, ALERTS.add, { body: changed })).rejects.toThrow('needs a unit');
  // As the rule's warning about unwatched fields suggests.
  await cli('alert edit copy --when', 'any temperature > 30');
  const when = 'temperature > 30 or temperature < 32F';
  expect(await json('alert edit old --hysteresis 1 --when', when)).toMatchObject({
    when: 'temperature > 30 or temperature < 0',
  });
});

it('takes units in exports, records and formulas, and leaves other conditions alone', async () => {
  const exported = 'data export --device fridge --metric temperature --every 1d --format csv --above';
  await expect(cli(exported, '41')).rejects.toThrow('needs a unit');
  await cli(exported, '41F');
  const month = new Date().toISOString().slice(0, 7);
  const { sections } = await json(`data report --device fridge --metric temperature --month ${month} --max 5C`);
  // The lower limits come from the rules that the other tests leave behind.
  expect(sections[0].limits.filter(({ operator }) => operator.startsWith('>'))).toMatchObject([{ value: 41 }]);
  const { settings } = await json('metric add fridge warm --formula', 'temperature > 41F ? 1 : 0');
  expect(settings.formula).toBe('temperature > 5 ? 1 : 0');
  await cli('metric set fridge temperature --sent-in °F');
  for (const when of ['silent', 'battery low', 'disk > 80%', 'door == open', 'any temperature > 41F', 'rain > 0'])
    await cli('alert add other --replace --when', when);
});
