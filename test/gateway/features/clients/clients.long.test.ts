import mqtt, { type IClientOptions, type MqttClient } from 'mqtt';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { logIn } from '../../../dashboards/support/session.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestNode } from '../../../support/in-process/index.ts';

let first: TestNode;
let second: TestNode;
const opened: MqttClient[] = [];

async function connect(node: TestNode, options: IClientOptions): Promise<MqttClient> {
  const [{ host, port }, { username, password }] = [node.broker(0), first.endpoints];
  const client = await mqtt.connectAsync({ host, port, username, password, reconnectPeriod: 0, ...options });
  opened.push(client);
  return client;
}

async function add(line: string) {
  const { username, password } = await first.json(line);
  return { username, password };
}

async function list(query: string, user?: Parameters<typeof logIn>[1]) {
  const session = await eventually(() => logIn(first, user));
  return (await session.send('GET', `/api/gateway/clients?${new URLSearchParams({ query })}`)).body;
}

beforeAll(async () => {
  first = await TestNode.start();
  second = await TestNode.start('--join', (await first.json('token create')).token);
});

afterAll(async () => {
  await Promise.all(opened.map((client) => client.endAsync(true)));
  await second?.destroy();
  await first?.destroy();
});

it("lists another broker's stalled client first, with its queue and the subscription that was searched for", async () => {
  const stalled = await connect(second, { clientId: 'stalled', protocolVersion: 5, properties: { receiveMaximum: 2 } });
  await stalled.subscribeAsync(['a', 'b', 'c', 'Jobs/#'], { qos: 1 });
  stalled.handleMessage = () => {};
  const publisher = await connect(second, { clientId: 'publisher' });
  for (let sent = 0; sent < 7; sent++) await publisher.publishAsync('Jobs/1', 'x', { qos: 1 });
  const row = {
    id: 'stalled',
    broker: second.broker(0).id,
    subscriptions: 4,
    queued: 5,
    inflight: 2,
  };
  await eventually(async () => expect((await list('')).clients[0]).toMatchObject(row));
  await eventually(async () =>
    expect(await list('jobs/')).toMatchObject({ total: 1, clients: [{ filters: ['Jobs/#', 'a', 'b'] }] }),
  );
});

it('lists at most 100 clients, and finds the others', async () => {
  for (let at = 100; at < 220; at++) await connect(at % 2 ? first : second, { clientId: `many-${at}` });
  await eventually(async () => {
    const { clients, total } = await list('many-');
    expect([total, clients.length, clients.at(-1).id]).toEqual([120, 100, 'many-199']);
  });
  expect((await list('many-219')).clients).toMatchObject([{ id: 'many-219' }]);
});

it('shows a reader only the devices that it may read, and a user with a scope nothing', async () => {
  for (const name of ['porch', 'safe']) await connect(first, await add(`device add ${name}`));
  // A deny stays through a demotion.
  const reader = await add('user add guest --role operator --deny mesh/v1/+/safe/#');
  await first.cli('user set guest --role reader');
  expect(await list('', reader)).toMatchObject({ total: 1, clients: [{ account: 'porch' }] });
  expect(await list('', await add('user add blind --deny $SYS/#'))).toMatchObject({ total: 0, clients: [] });
  expect(await list('', await add('user add grower --device porch'))).toMatchObject({ code: 'OUT_OF_SCOPE' });
});

it('names the user of a client only to an operator with an account, also in a search', async () => {
  await connect(first, { ...(await add('user add billing --role client')), clientId: 'meter-app' });
  const { username, password } = first.endpoints;
  expect((await list('billing', { username, password })).clients).toMatchObject([{ account: 'billing' }]);
  const loginLink = undefined;
  for (const user of [loginLink, await add('user add viewer'), await add('user add shift --role staff')]) {
    expect((await list('meter-app', user)).clients).toMatchObject([{ id: 'meter-app', account: '' }]);
    expect(await list('billing', user)).toMatchObject({ total: 0 });
  }
});

it('names a broker that does not respond', async () => {
  await second.interrupt();
  expect(await list('many-')).toMatchObject({ total: 60, unreachable: [second.broker(0).id] });
});
