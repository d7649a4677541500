import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { callGateways, gatewayRequest } from '../../../../core/clients/gateway-client/index.ts';
import { DEVICES } from '../../../../core/operations/devices.ts';
import { stemOf } from '../../../../gateway/features/devices/new-name.ts';
import { TestSite } from '../../../support/in-process/index.ts';

let site: TestSite;
beforeAll(async () => {
  site = await TestSite.start();
});
afterAll(() => site.destroy());

const add = async (label: string, flags = '') => (await site.node.json(`device add ${flags}`.trim(), label)).device;
const reserve = async (label: string, dryRun = false) =>
  (await callGateways(site.node.endpoints, DEVICES.reserve, { body: { label, dryRun } })).device;
const labelOf = async (device: string) =>
  new Map((await callGateways(site.node.endpoints, DEVICES.labels)).labels).get(device);

it.each([
  ['Kühlraum Süd', 'kuhlraum-sud'],
  ['Große Kølerum Łódź', 'grosse-kolerum-lodz'],
  ['Tom’s shed no. 2', 'toms-shed-no-2'],
  ['Теплица 2', 'device-2'],
  ['冷蔵室', 'device'],
  ['Gateway 1', 'device-gateway-1'],
  [`${'a'.repeat(26)} room`, 'a'.repeat(26)],
])('derives from %s the name %s', (label, name) => expect(stemOf(label)).toBe(name));

it('labels a new device, and refuses the same label again', async () => {
  expect([await add('Cold room'), await labelOf('cold-room')]).toEqual(['cold-room', { label: 'Cold room' }]);
  await vi.waitFor(() => expect(reserve('cold  ROOM', true)).rejects.toThrow('called Cold room'), 20_000);
});

it('keeps a valid name as it is, also that of a removed device', async () => {
  await add('Freezer');
  await site.node.cli('device remove Freezer --yes');
  expect([await add('Freezer'), await labelOf('Freezer')]).toEqual(['Freezer', undefined]);
});

it.each([
  ['a device', 'a', ['device add Bed-a']],
  ['a removed device', 'b', ['device add Béd-b', 'device set bed-b --location Barn', 'device remove bed-b --yes']],
  ['a device that was renamed to it', 'c', ['device add c', 'device rename c bed-c']],
  ['a device that had it in between', 'd', ['device add d', 'device rename d bed-d', 'device rename bed-d dd']],
  ['a user', 'e', ['user add bed-e']],
  ["a device's hub", 'f', ['device add bed-f.probe']],
])('avoids the name of %s', async (_, letter, commands) => {
  for (const command of commands) await site.node.cli(command);
  expect(await add(`Bed ${letter}`)).toBe(`bed-${letter}-2`);
  expect(await labelOf(`bed-${letter}-2`)).toEqual({ label: `Bed ${letter}` });
});

it('avoids a name that only the store knows', async () => {
  const account = site.node.endpoints;
  const body = Buffer.from(`reading,device=old-logger,site=${account.site} temperature=1`);
  await gatewayRequest(`${account.store.url}/write?db=lattice`, { account, method: 'POST', body });
  expect(await add('Old logger')).toBe('old-logger-2');
});

it('gives concurrent requests different names', async () => {
  const names = await Promise.all(['温室', '冷蔵室', 'Теплица'].map((label) => reserve(label)));
  expect(names.sort()).toEqual(['device', 'device-2', 'device-3']);
});

it('adds a polled device, and uses up no name on a mistake', async () => {
  const server = createServer((_, response) => response.end('{"power":1500}'));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  await expect(add('Roof inverter', '--poll nonsense')).rejects.toThrow(/URL/);
  const device = await add('Roof inverter', `--poll http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
  expect([device, await labelOf(device)]).toEqual(['roof-inverter', { label: 'Roof inverter' }]);
});

it('lists only the labels that changed since a revision, or one device, and shows its attributes', async () => {
  const { endpoints } = site.node;
  const set = (device: string, body: object) =>
    callGateways(endpoints, DEVICES.label, { params: { site: endpoints.site, device }, body });
  const read = (query: object) => callGateways(endpoints, DEVICES.labels, { query: { attributes: 'true', ...query } });
  const [kept, cleared] = [await add('Tank A'), await add('Tank B')];
  expect((await read({ changes: 'true' })).isPartial).toBeUndefined();
  await callGateways(endpoints, DEVICES.matching, { query: { where: ['type=tank'] } });
  const { revision } = await read({});
  await set(kept, { attributes: { type: 'tank' } });
  await set(cleared, { label: '' });
  await expect
    .poll(() => read({ revision, changes: 'true' }))
    .toMatchObject({
      isPartial: true,
      labels: [
        [kept, { label: 'Tank A' }],
        [cleared, {}],
      ],
      attributes: [[kept, { type: 'tank' }]],
    });
  expect((await read({ device: kept })).labels).toEqual([[kept, { label: 'Tank A' }]]);
  expect(await site.node.cli(`device show ${kept}`)).toMatch(/ATTRIBUTE +VALUE\ntype +tank/);
  expect(await site.node.json('device show', 'Tank A')).toMatchObject({ device: kept, attributes: { type: 'tank' } });
});
