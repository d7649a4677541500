import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { callGateways, findAtGateways, gatewayRequest } from '../../../../core/clients/gateway-client/index.ts';
import { DEVICE_VIEW } from '../../../../core/operations/device-view.ts';
import { DEVICES } from '../../../../core/operations/devices.ts';
import { TOTALS } from '../../../../core/operations/totals.ts';
import { LabelMirror } from '../../../../gateway/admin/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestSite } from '../../../support/in-process/index.ts';
import { addDevices } from '../uses/site.ts';

let site: TestSite;
const page = (query: object = {}, account = site.node.endpoints) => callGateways(account, DEVICE_VIEW.page, { query });
const names = async (query: object): Promise<string> => (await page(query)).devices.map(({ device }) => device).join();

async function writeToStore(device: string): Promise<void> {
  const { store, ...account } = site.node.endpoints;
  const body = Buffer.from(`reading,site=home,device=${device} level=3 ${site.clock.wallMs() - 60_000}`);
  const written = await gatewayRequest(`${store.url}/write?db=${store.db}&precision=ms`, {
    account,
    method: 'POST',
    body,
  });
  expect(written.status).toBe(204);
}

beforeAll(async () => {
  site = await TestSite.start();
  const { node } = site;
  for (const name of ['spare', 'zb', 'gone']) await node.cli(`device add ${name}`);
  await addDevices(node, { t10: { location: 'Barn' }, t2: { area: 'Shed' }, 'zb.door': {}, gone: {} });
  await node.cli('device set t10 --label Apples --attribute type=freezer');
  await node.cli('device remove gone --yes');
  await writeToStore('archive');
});
afterAll(() => site.destroy());

it('joins live state, accounts, labels and imported history, and agrees with a single device and the totals', async () => {
  const { endpoints } = site.node;
  await eventually(async () => expect(await names({})).toBe('archive,spare,t10,t2,zb,zb.door'));
  const { devices, total } = await page();
  expect(total).toBe(6);
  expect(devices).toMatchObject([
    { account: 'none', state: 'never', metrics: { level: 3 }, importedUntilMs: expect.any(Number) },
    { account: 'registered', state: 'never', metrics: {}, topic: 'mesh/v1/home/spare/state' },
    { account: 'derived', state: 'online', name: 'Apples', location: 'Barn', metrics: { temperature: 9 } },
    { liveness: 'reporting', meta: { area: 'Shed' }, tsMs: expect.any(Number) },
    { isHub: true },
    {},
  ]);
  expect(await callGateways(endpoints, DEVICES.list)).toEqual(devices.filter(({ liveness }) => liveness));
  for (const each of devices)
    expect(await findAtGateways(endpoints, DEVICES.get, { params: each })).toEqual(each.liveness && each);
  expect(await callGateways(endpoints, TOTALS.get)).toMatchObject({ total: 5, online: 3, never: 2 });
  expect((await page({ brief: 'true' })).devices.map(({ state }) => state)).toEqual(devices.map(({ state }) => state));
});

it.each([
  [{ sort: 'id', state: 'online' }, 't2,t10,zb.door'],
  [{ sort: 'name', limit: 2 }, 't10,archive'],
  [{ sort: 'location', order: 'desc', limit: 3 }, 't2,t10,archive'],
  [{ search: 'appl type=freezer' }, 't10'],
  [{ location: 'shed' }, 't2'],
  [{ state: 'never', imported: 'omit' }, 'spare'],
  [{ names: 't2,gone,archive,nobody' }, 'archive,t2'],
])('selects and sorts by %j', async (query, expected) => expect(await names(query)).toBe(expected));

it('links each page of GET /devices to the next', async () => {
  const { endpoints: account } = site.node;
  const listed: string[] = [];
  for (let path: string | undefined = '/devices?limit=2'; path;) {
    const response = await gatewayRequest(`${account.gateways[0]?.http}${path}`, { account });
    expect(response.headers.get('x-total-count')).toBe('3');
    listed.push(...(await response.json()).map(({ device }) => device));
    path = /<(.*)>; rel="next"/.exec(response.headers.get('link') ?? '')?.[1];
  }
  expect(listed.join()).toBe('t10,t2,zb.door');
});

it('finds a device by its label, and says that no alert watches imported values or a direct write beside live ones', async () => {
  const details = (name: string) => callGateways(site.node.endpoints, DEVICE_VIEW.details, { query: { name } });
  expect(await details('Apples')).toMatchObject({ device: { device: 't10' }, isUnwatched: false });
  expect(await details('archive')).toMatchObject({ isUnwatched: true });
  await writeToStore('t2');
  expect(await details('t2')).toMatchObject({ device: { state: 'online' }, isUnwatched: true });
  await expect(details('gone')).rejects.toMatchObject({ code: 'ACCOUNT_NOT_FOUND' });
});

it("lists only a user's own devices", async () => {
  const { password } = await site.node.json('user add ada --role reader --location Barn');
  const ada = { ...site.node.endpoints, username: 'ada', password };
  await eventually(async () => expect(await page({}, ada)).toMatchObject({ total: 1, devices: [{ device: 't10' }] }));
  expect(await page({ names: 't2,spare,archive' }, ada)).toMatchObject({ total: 0, devices: [] });
  const hidden = callGateways(ada, DEVICE_VIEW.details, { query: { name: 't2' } });
  await expect(hidden).rejects.toMatchObject({ code: 'ACCOUNT_NOT_FOUND' });
});

it('neither shows a reader an attribute that looks like a secret, nor lets a selector match it', async () => {
  // The API refuses such an attribute, but a site may have stored one before it did.
  using catchUp = vi.spyOn(LabelMirror.prototype, 'catchUp');
  await page();
  using attributesOf = vi.spyOn(catchUp.mock.contexts[0] as LabelMirror, 'attributesOf');
  attributesOf.mockImplementation((device) => (device === 't2' ? { appkey: 'abc', floor: '2' } : undefined));
  const { password } = await site.node.json('user add rea --role reader');
  const [reader, query] = [{ ...site.node.endpoints, username: 'rea', password }, { where: ['appkey=abc'] }];
  expect(await names(query)).toBe('t2');
  await eventually(async () =>
    expect((await page({ names: 't2' }, reader)).devices[0]?.attributes).toEqual({ floor: '2' }),
  );
  expect(await page(query, reader)).toMatchObject({ total: 0 });
  expect(await callGateways(reader, DEVICES.matching, { query })).toMatchObject({ devices: [] });
});
