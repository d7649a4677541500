import { expect, it } from 'vitest';
import { Permissions } from '../../../../broker/mqtt/auth/index.ts';
import { AccountDirectory, type Grants, mergeGrants } from '../../../../core/auth/index.ts';
import { readRetained } from '../../../../core/site/accounts/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { Mosquitto } from '../../bridge/mosquitto.ts';
import { accountWriter, removeDevice } from '../../support/accounts.ts';
import { connect, credentials, startBroker, startChain, type TestBroker } from '../../support/harness.ts';
import { startProcess } from '../../support/process.ts';
import { newFolder } from '../../support/store.ts';

const ANONYMOUS = { username: undefined as never, password: undefined as never };
const acl = (grants: Partial<Grants>) => ({ acl: mergeGrants(grants) });

it.each([
  ['id', 'id/x', true],
  ['#', 'other/x', false],
  ['+', 'other/x', false],
  ['a/b', 'a/b/x', false],
  ['mesh', 'mesh/v1/home/d2/state', false],
  ['lattice', 'lattice/v1/home/accounts/d1', false],
  ['$SYS', '$SYS/broker/uptime', false],
  ['a/b', 'open/a/secret', false],
])('with client id %s, a pattern allows %s: %s', (clientId, topic, isAllowed) => {
  const rules = [{ allow: '%c/#' }, { allow: 'open/#' }, { deny: 'open/%c/secret' }].map((rule) => ({
    ...rule,
    access: 'both' as const,
  }));
  const policy = { site: 'home', acl: rules, directory: new AccountDirectory([]) };
  const permissions = new Permissions(policy, { username: 'd1', role: 'device' }, clientId);
  expect([permissions.mayPublish(topic), permissions.mayRead(topic)]).toEqual([isAllowed, isAllowed]);
});

it('opens ordinary topics to anonymous clients, but not control topics or denied ones', async () => {
  const { port } = await startBroker({ allowAnonymous: true, acl: [{ deny: 'private/#' }] });
  await removeDevice(port, 'd1');
  const client = await connect(port, ANONYMOUS);
  await expect(client.mqtt.subscribeAsync('private/+')).rejects.toThrow();
  await client.mqtt.subscribeAsync('#', { qos: 1 });
  await client.mqtt.publishAsync('tele/plug/LWT', 'Online', { qos: 1 });
  await eventually(() => expect(client.payloads()).toEqual(['Online']));
  client.mqtt.publish('mesh/v1/home/d2/access', '{}');
  await eventually(() => expect(client.mqtt.connected).toBe(false));
  await expect(connect(port, { password: 'wrong' })).rejects.toMatchObject({ code: 4 });
});

it('revokes a topic that the fast path has cached', async () => {
  const { port } = await startBroker();
  const write = await accountWriter(port);
  const { mqtt } = await connect(port, credentials('device', 'd1'));
  await write('d1', acl({ publish: ['tele/%u'] }));
  await mqtt.publishAsync('tele/d1', 'allowed', { qos: 1 });
  await write('d1', acl({}));
  mqtt.publish('tele/d1', 'revoked', { qos: 1 });
  await eventually(() => expect(mqtt.connected).toBe(false));
});

it.each([true, false])('removes a shared subscriber that loses read access (clean %s)', async (clean) => {
  const { port } = await startBroker();
  const write = await accountWriter(port);
  await write('d1', acl({ subscribe: ['jobs/#'] }));
  const [device, worker] = [await connect(port, { ...credentials('device', 'd1'), clean }), await connect(port)];
  for (const { mqtt } of [device, worker]) await mqtt.subscribeAsync('$share/g/jobs/#', { qos: 1 });
  await write('d1', acl({}));
  for (const job of 'abcd') await worker.mqtt.publishAsync('jobs/new', job, { qos: 1 });
  await eventually(() => expect(worker.payloads()).toEqual([...'abcd']));
  expect(device.received).toEqual([]);
});

it('applies ACLs to the wills and queues that it recovers after a crash', async () => {
  const [folder, parts] = [await newFolder(), { limits: { sessionQueueMessagesMax: 5 } }];
  const first = await startProcess(folder, parts);
  const write = await accountWriter(first.port);
  await write('d1', acl({ publish: ['will/#'], subscribe: ['mine'] }));
  const login = { ...credentials('device', 'd1'), clean: false };
  const { mqtt } = await connect(first.port, login);
  await mqtt.subscribeAsync('#', { qos: 1 });
  await mqtt.endAsync();
  for (const topic of ['will/kept', 'will/revoked']) {
    await connect(first.port, {
      ...credentials('device', 'd1'),
      will: { topic, payload: Buffer.from('x'), qos: 1, retain: true },
    });
  }
  await write('d1', acl({ publish: ['will/kept'], subscribe: ['mine'] }));
  const operator = await connect(first.port);
  for (const topic of ['mine', ...'abcdefgh']) await operator.mqtt.publishAsync(topic, topic, { qos: 1 });
  await first.end('SIGKILL');
  const { port } = await startProcess(folder, parts);
  expect([...(await readRetained((await connect(port)).mqtt, ['will/#'])).keys()]).toEqual(['will/kept']);
  const back = await connect(port, login);
  await eventually(() => expect(back.payloads()).toEqual(['mine']));
});

it('revokes a device that has filled the retained store', async () => {
  const { port } = await startBroker({ limits: { retainedMessagesMax: 3 } });
  const { mqtt } = await connect(port, credentials('device', 'd1'));
  for (const name of 'abcd') await mqtt.publishAsync(`mesh/v1/home/d1/${name}`, '1', { qos: 1, retain: true });
  await removeDevice(port, 'd1');
  await expect(connect(port, credentials('device', 'd1'))).rejects.toMatchObject({ code: 4 });
});

it("serves Mosquitto's $SYS/broker statistics", async () => {
  const { port } = await startBroker();
  await (await connect(port, { clean: false })).mqtt.endAsync();
  const client = await connect(port);
  await client.mqtt.publishAsync('a', 'x'.repeat(10_000), { qos: 1 });
  await client.mqtt.subscribeAsync('$SYS/broker/#');
  const value = (name: string) => client.payloads(`$SYS/broker/${name}`).at(-1);
  await eventually(() => {
    expect(['clients/connected', 'clients/total', 'publish/messages/received'].map(value)).toEqual(['1', '2', '1']);
    expect(value('uptime')).toMatch(/^\d+ seconds$/);
    expect(Number(value('bytes/received'))).toBeGreaterThan(10_000);
    for (const name of ['bytes/sent', 'load/bytes/received/1min']) expect(Number(value(name))).toBeGreaterThan(0);
  });
});

describeWithPeers('bridges', ['mosquitto'], () => {
  it("takes a Mosquitto bridge's status and will, and keeps them off the links", async () => {
    const [near, far] = (await startChain(2)) as [TestBroker, TestBroker];
    const [here, there] = [await connect(near.port), await connect(far.port)];
    for (const { mqtt } of [here, there])
      await mqtt.subscribeAsync(['$SYS/broker/connection/+/state', 'end'], { qos: 1 });
    const mosquitto = await Mosquitto.start([
      ...['connection site', `address 127.0.0.1:${near.port}`, 'topic # both 1'],
      ...['remote_username d1', `remote_password ${credentials('device', 'd1').password}`],
    ]);
    await eventually(() => expect(here.payloads()).toEqual(['1']));
    await mosquitto.stop();
    await eventually(() => expect(here.payloads()).toEqual(['1', '0']));
    await here.mqtt.publishAsync('end', 'end', { qos: 1, retain: true });
    await eventually(() => expect(there.payloads()).toEqual(['end']));
  });

  it('exports no account record over a bridge of all topics', async () => {
    const mosquitto = await Mosquitto.start();
    const remote = await connect(mosquitto.port, ANONYMOUS);
    await remote.mqtt.subscribeAsync(['lattice/#', 'end'], { qos: 1 });
    const { port } = await startBroker({
      bridges: [{ id: 'out', url: mosquitto.url, routes: [{ filter: '#', direction: 'out' }] }],
    });
    await removeDevice(port, 'd1');
    await (await connect(port)).mqtt.publishAsync('end', 'end', { qos: 1 });
    await eventually(() => expect(remote.payloads()).toEqual(['end']));
  });
});
