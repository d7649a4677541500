import { MqttClient } from 'mqtt';
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { callGateways } from '../../../../core/clients/gateway-client/index.ts';
import { DEVICES } from '../../../../core/operations/devices.ts';
import { USERS } from '../../../../core/operations/users.ts';
import { USES } from '../../../../core/operations/uses.ts';
import { Collection } from '../../../../gateway/collections/index.ts';
import { CLIENT, startProvider } from '../../../dashboards/support/oidc-provider.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestCommand, TestSite } from '../../../support/in-process/index.ts';
import { addDevices } from './site.ts';

const REFUSED = { code: 'REFUSED_FOR_SAFETY' };
let site: TestSite;

beforeAll(async () => {
  site = await TestSite.start();
});
afterEach(() => void vi.restoreAllMocks());
afterAll(() => site?.destroy());

/** Skips the pauses of a rename. */
async function hurried<T>(work: Promise<T>): Promise<T> {
  const done = work.catch(() => {}).then(() => true);
  while (!(await Promise.race([done, site.clock.advance(250)])));
  return work;
}
const rename = (from: string, to: string, merge = false) =>
  hurried(callGateways(site.node.endpoints, USES.rename, { body: { from, to, merge } }));
const list = () => callGateways(site.node.endpoints, USES.locations);
const place = async (name: string) => (await list()).locations.find((each) => each.name === name);

/** Lists each rule or scope with each device that it covers through a location. */
async function coverage(): Promise<string[]> {
  const [{ locations }, { labels = [] }] = await Promise.all([
    list(),
    callGateways(site.node.endpoints, DEVICES.labels),
  ]);
  const usersOf = (location = '') =>
    locations.find(({ name }) => name.toLowerCase() === location.toLowerCase())?.usedBy ?? [];
  return labels.flatMap(([device, { location }]) => usersOf(location).map((user) => `${user}: ${device}`)).sort();
}

/** Runs `step` before each write of a record or a user's account. */
function beforeWrites(step: (name: string) => unknown): void {
  const [{ transact }, { publishAsync }] = [Collection.prototype, MqttClient.prototype];
  vi.spyOn(Collection.prototype, 'transact').mockImplementation(async function (this: Collection, plan) {
    await step(this.declaration.name);
    return transact.call(this, plan);
  });
  vi.spyOn(MqttClient.prototype, 'publishAsync').mockImplementation(async function (this: MqttClient, ...args) {
    const user = /\/(ada|bob|dan)$/.exec(args[0])?.[1];
    if (user) await step(user);
    return publishAsync.apply(this, args);
  });
}

it('keeps the devices of every rule and scope, and its alerts, through seeded renames that are interrupted', async () => {
  const { node } = site;
  const many = Array.from({ length: 110 }, (_, at) => [`box-${at}`, { location: 'A', metrics: { level: 1 } }]);
  await addDevices(node, { ...Object.fromEntries(many), fridge: { location: 'a' }, shed: { location: 'B' } });
  await node.cli('alert add warm --location A --when', 'temperature > 5');
  await node.cli('automation add fan --location A --when', 'temperature > 5', '--on-enter', 'publish fan/set on');
  const { password } = await node.json('user add ada --role staff --location A');
  await node.cli('user add bob --role reader --location B --location C');
  await node.cli('user invite eve --role reader --location A');
  const { origin } = new URL(node.endpoints.console);
  const provider = await startProvider(`${origin}/login/sso/callback`, {});
  await node.cli('site set --public-url', origin);
  await eventually(async () => expect(await node.cli('sso show')).toContain(origin));
  const set = `sso set ${provider.issuer} --client-id ${CLIENT.client_id} --client-secret-stdin --data`;
  await new TestCommand([...set.split(' '), node.dataDir], CLIENT.client_secret).ended.finally(provider.stop);
  await node.cli('sso allow growers --role staff --location A');
  await node.cli('sso allow packers --role staff --location B');
  await eventually(async () => expect(await node.json('alert history')).toHaveLength(1));
  expect((await place('A'))?.usedBy).toEqual([
    'alert rule warm',
    'automation fan',
    'invitation eve',
    'sign-on group growers',
    'user ada',
  ]);

  const [random, names, before] = [seededRandom(1), ['A', 'B', 'C'], await coverage()];
  const seen = new Set<string>();
  let writesLeft = 0;
  beforeWrites(async () => {
    seen.add((await coverage()).join());
    if (writesLeft-- === 0) throw new Error('Interrupted');
  });
  for (let round = 0; round < 9; round++) {
    const [from, to] = [names[round % 3]!, 'aBcDeFG'[random.below(7)]!];
    writesLeft = 1 + random.below(12);
    if (names.some((name) => name !== from && name.toLowerCase() === to.toLowerCase())) {
      await expect(rename(from, to)).rejects.toMatchObject(REFUSED);
      continue;
    }
    await rename(from, to).catch(async () => {
      expect([writesLeft, (await list()).unfinished]).toEqual([-1, { from, to }]);
      await expect(rename(from, 'Other')).rejects.toMatchObject(REFUSED);
      await rename(from, to);
    });
    names[round % 3] = to;
    expect((await list()).locations.map(({ name }) => name).sort()).toEqual(names.toSorted());
  }
  expect([...seen]).toEqual([before.join()]);
  await site.clock.advance(90_000, { stepMs: 1_000 });
  expect(await node.json('alert history')).toHaveLength(1);
  expect((await callGateways({ ...node.endpoints, username: 'ada', password }, DEVICES.labels)).labels).toHaveLength(
    111,
  );
  expect(await node.cli('audit list')).toContain('location.rename');
});

it('moves a device that reports its own location, but into a scope only in a merge', async () => {
  const { node } = site;
  await addDevices(node, { lamp: { area: 'Hall' }, plug: { area: 'Loft' }, vent: { location: 'Loft' } });
  await node.cli('user add cat --role reader --location Loft');
  expect(await node.cli('location rename Hall Porch --dry-run')).toBe('Would rename Hall to Porch for 1 device.\n');
  await expect(node.cli('location rename Hall', ' ')).rejects.toThrow('USAGE: A location must not be empty.');
  await hurried(node.cli('location rename Hall Porch'));
  expect(await rename('Loft', 'Attic')).toMatchObject({ devices: 1, warning: expect.stringContaining('user cat') });
  expect(await node.cli('location list')).toMatch(/Attic +1 +user cat.*Loft +1 +-.*Porch +1/s);
  await expect(rename('Loft', 'Attic')).rejects.toMatchObject(REFUSED);
  await rename('Loft', 'Attic', true);
  expect(await coverage()).toContain('user cat: plug');
  await expect(rename('Loft', 'Attic')).rejects.toThrow('There is no location Loft.');
});

it('does not bring back a user who is removed meanwhile, or widen a scope that was added before it resumes', async () => {
  const { node } = site;
  await addDevices(node, { pump: { location: 'Well' } });
  await node.cli('user add dan --role reader --location Well');
  beforeWrites((username) => {
    if (username !== 'dan') return;
    vi.restoreAllMocks();
    return callGateways(node.endpoints, USERS.remove, { params: { username } });
  });
  await expect(rename('Well', 'Spring')).rejects.toThrow('did not keep the account dan');
  await node.cli('user add fay --role reader --location Spring');
  await expect(rename('Well', 'Spring')).rejects.toThrow('may add devices to: user fay');
  await rename('Well', 'Spring', true);
  expect(await place('Spring')).toMatchObject({ devices: 1, usedBy: ['user fay'] });
  expect(await node.cli('user list')).not.toContain('dan');
});

it('lists an automation with 20 locations throughout a rename to a name with punctuation', async () => {
  const [{ node }, to] = [site, 'Küche, "50%" @*!'];
  const bays = Array.from({ length: 20 }, (_, at) => `--location Bay${at}`).join(' ');
  await node.cli(`automation add mist ${bays} --when`, 'humidity < 5', '--on-enter', 'publish mist/set on');
  await node.cli(`alert add dry ${bays} --when`, 'humidity < 5');
  beforeWrites(() => node.cli('automation list'));
  await rename('Bay0', to);
  expect((await place(to))?.usedBy).toEqual(['alert rule dry', 'automation mist']);
});
