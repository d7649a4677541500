import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { callGateways, gatewayRequest } from '../../../../core/clients/gateway-client/index.ts';
import { DEVICE_VIEW } from '../../../../core/operations/device-view.ts';
import { DEVICES } from '../../../../core/operations/devices.ts';
import { KEPT_FROM_DEVICES } from '../../../../gateway/features/devices/kept-list.ts';
import { DeviceView } from '../../../../gateway/features/devices/view.ts';
import { connect } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestSite } from '../../../support/in-process/index.ts';
import { addDevices } from '../uses/site.ts';

let site: TestSite;

beforeAll(async () => {
  site = await TestSite.start();
  const { node } = site;
  const client = await connect(node, node.endpoints);
  const send = (at: number) => client.publishAsync(`mesh/v1/home/d${at}/state`, '{"level":1}', { qos: 1 });
  for (let at = 0; at < KEPT_FROM_DEVICES; at += 100)
    await Promise.all(Array.from({ length: 100 }, (_, more) => send(at + more)));
  await client.endAsync();
  const counted = () => callGateways(node.endpoints, DEVICE_VIEW.page, { query: { limit: 0 } });
  await eventually(async () => expect(await counted()).toMatchObject({ total: KEPT_FROM_DEVICES }));
});
afterAll(() => site.destroy());

it('cuts GET /devices at 1,000 devices, and says so', async () => {
  const { endpoints: account } = site.node;
  const list = async (query: string) => {
    const response = await gatewayRequest(`${account.gateways[0]?.http}/devices${query}`, { account });
    return [(await response.json()).length, response.headers.get('x-total-count'), response.headers.get('link')];
  };
  expect(await list('')).toEqual([1_000, '2000', '</devices?offset=1000>; rel="next"']);
  expect(await list('?offset=1000')).toEqual([1_000, '2000', null]);
  expect(await list('?limit=0')).toEqual([0, '2000', null]);
});

it('lists a large fleet whole, and lets other work run meanwhile', async () => {
  const { builder } = DeviceView.prototype;
  let [built, builtAtPause] = [0, 0];
  using _spy = vi.spyOn(DeviceView.prototype, 'builder').mockImplementation(async function (this: DeviceView, ...args) {
    const build = await builder.apply(this, args);
    return (row) => {
      if (built++ === 0) setImmediate(() => (builtAtPause = built));
      return build(row);
    };
  });
  expect(await callGateways(site.node.endpoints, DEVICES.list, { query: { all: 'true' } })).toHaveLength(2_000);
  expect(builtAtPause).toBeGreaterThan(0);
  expect(builtAtPause).toBeLessThan(2_000);
});

it("gives a client that polls a fleet the pages that others get, within the user's scope", async () => {
  const { node, clock } = site;
  const userOf = async (username: string, options: string) => {
    const { password } = await node.json(`user add ${username} ${options}`);
    return { ...node.endpoints, username, password };
  };
  const [reader, ada] = [await userOf('rea', '--role reader'), await userOf('ada', '--role staff --location Barn')];
  const page = async (query: object, account = reader) => {
    const { total, devices } = await callGateways(account, DEVICE_VIEW.page, { query: { limit: 3, ...query } });
    return `${total}: ${devices.map(({ name }) => name).join()}`;
  };
  const polled = (query: object = {}, account = reader) =>
    page({ sort: 'name', imported: 'cached', ...query }, account);
  await eventually(async () => expect(await page({ sort: 'id' })).toBe('2000: d0,d1,d2'));
  for (const query of [
    { sort: 'id', order: 'desc' },
    { sort: 'name', offset: 9 },
    { sort: 'location', search: 'd19' },
  ])
    expect(await polled(query)).toBe(await page(query));

  await node.cli('device set d7 --label Apples');
  await eventually(async () => expect(await polled()).toBe('2000: Apples,d0,d1'));
  await node.cli('device set d9 --location Barn');
  await eventually(async () => expect(await polled({}, ada)).toBe('1: d9'));
  await node.cli('device remove d0 --yes');
  await eventually(async () => expect(await polled()).toMatch(/: Apples,d1\b/));
  await addDevices(node, { b: {} });
  await clock.advance(15_000);
  await eventually(async () => expect(await polled()).toBe('2000: Apples,b,d1'));
});
