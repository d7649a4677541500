import { afterAll, beforeAll, expect, it } from 'vitest';
import { callGateways } from '../../../../core/clients/gateway-client/index.ts';
import { BOARDS } from '../../../../core/operations/boards.ts';
import { USES } from '../../../../core/operations/uses.ts';
import { TestSite } from '../../../support/in-process/index.ts';
import { lattice } from '../../../support/mesh.ts';
import { addDevices } from './site.ts';

const NOTHING = 'Left with nothing by this change:';
let site: TestSite;

beforeAll(async () => {
  site = await TestSite.start();
  const { node } = site;
  await addDevices(node, {
    fridge: { location: 'Cellar' },
    spare: { location: 'Cellar' },
    meter: { location: 'Cellar', metrics: { energy: 1 } },
    outside: {},
  });
  await node.cli('alert contact add owner --webhook', node.endpoints.console);
  await node.cli('alert add warm --location cellar --exclude spare --contact owner --when', 'any temperature > 50');
  await node.cli('metric add fridge gap --formula', 'temperature - temperature@outside');
  await node.cli('alert add gap --device fridge --when', 'gap > 50');
  await node.cli('price set meter:energy 2 --currency EUR --from 2020-01-01');
  await node.cli('user add ada --role staff --location Cellar');
  await node.cli('note add outside', 'Not a use');
  await callGateways(node.endpoints, BOARDS.add, { body: { name: 'Wall', item: { kind: 'tile', device: 'meter' } } });
});
afterAll(() => site?.destroy());

const find = (query: string) =>
  callGateways(site.node.endpoints, USES.find, { query: Object.fromEntries(new URLSearchParams(query)) });

it.each([
  ['devices=fridge', ['alert rule gap', 'alert rule warm', 'user ada']],
  ['devices=spare', ['user ada']],
  ['devices=outside', ['formula gap of fridge']],
  ['devices=meter', ['board Wall', 'price for meter energy', 'user ada']],
  ['devices=fridge&metric=temperature', ['alert rule warm', 'formula gap of fridge']],
  ['devices=nobody', []],
  ['contact=owner', ['alert rule warm']],
])('lists what uses %s', async (query, usedBy) => expect(await find(query)).toEqual({ usedBy, warning: '' }));

it.each([
  ['devices=spare&remove=true', ''],
  ['devices=fridge&moveTo=CELLAR', ''],
  ['devices=fridge&moveTo=', `${NOTHING} alert rule warm.`],
  ['devices=*e meter&moveTo=Barn', `${NOTHING} alert rule warm, user ada.`],
  ['devices=outside&remove=true', 'Left incomplete: formula gap of fridge.'],
  ['contact=owner&remove=true', `${NOTHING} alert rule warm.`],
])('warns of %s', async (query, warning) => expect(await find(query)).toMatchObject({ warning }));

it.each(['reader', 'staff'])('shows nothing to the role %s', async (role) => {
  const { password } = await site.node.json(`user add a-${role} --role ${role}`);
  const account = { ...site.node.endpoints, username: `a-${role}`, password };
  for (const op of Object.values(USES))
    await expect(callGateways(account, op)).rejects.toMatchObject({ code: 'OPERATOR_REQUIRED' });
});

it.each([
  ['metric remove fridge gap', 'alert rule gap'],
  ['device set fridge --location Barn', 'alert rule warm'],
  ['device remove meter --yes', 'board Wall, price for meter energy'],
])('warns in lattice %s, which still succeeds', async (line, names) => {
  const result = await lattice(...line.split(' '), '--json', '--data', site.node.dataDir);
  expect(result).toMatchObject({ code: 0, stderr: `Warning: ${NOTHING} ${names}.\n` });
});
