import { randomBytes } from 'node:crypto';
import { expect, it } from 'vitest';
import { shardOf, shardTopic } from '../../../core/protocol/index.ts';
import { eventually } from '../../support/eventually.ts';
import { connect, startBroker, startChain, type TestBroker } from '../support/harness.ts';
import { Consumer, publishMany, stateTopic } from './consumer.ts';

it('relays batches of any size over two links, and fails a poll when the origin goes offline', async () => {
  const [near, , far] = (await startChain(3, { limits: { packetBytesMax: 1_000_000 } })) as [
    TestBroker,
    TestBroker,
    TestBroker,
  ];
  const sent = [...(await publishMany(far.port, 1_000, 300)), randomBytes(600_000).toString('base64')];
  await (await connect(far.port)).mqtt.publishAsync(stateTopic(1), sent.at(-1) as string, { qos: 1 });
  const consumer = await Consumer.at(near.port);
  expect((await consumer.drain('b3')).payloads).toEqual(sent);
  expect((await consumer.drain('b2')).payloads).toEqual([]);
  const { epoch } = await consumer.state('b3');
  const poll = consumer.ask('error', { type: 'fetch', origin: 'b3', epoch, from: [], waitMs: 60_000 });
  await far.stop();
  expect(await poll).toMatchObject({ reason: 'unreachable' });
  expect((await consumer.ask('origins', { type: 'origins' })).origins).toContainEqual({ id: 'b3', isReachable: false });
});

it('applies link filters and keeps separate cursors for each site', async () => {
  const hub = await startBroker({ id: 'hub', site: 'hq', links: { listen: { port: 0 } } });
  const uplink = { id: 'hub', host: '127.0.0.1', port: hub.broker.addresses.linkPort, exports: [stateTopic(1)] };
  const leaf = await startBroker({ links: { uplinks: [uplink] } });
  await eventually(() => expect([hub.broker.reachable(), leaf.broker.reachable()]).toEqual([['b1'], ['hub']]));
  const sent = await publishMany(leaf.port, 40);
  const remote = await Consumer.at(hub.port);
  expect(await remote.drain()).toMatchObject({ payloads: ['1', '21'], filtered: 38, lost: 0 });
  await remote.commitAll();
  expect(await remote.drain()).toMatchObject({ payloads: [], filtered: 0 });
  expect((await (await Consumer.at(leaf.port)).drain()).payloads).toEqual(sent);
});

it('keeps readings out of the shard subscription of a gateway, but not of an operator', async () => {
  const brokers = (await startChain(2)) as [TestBroker, TestBroker];
  const inShard = (topic: string): string => shardTopic(shardOf('home', 'd1'), topic);
  const meta = 'mesh/v1/home/d1/meta';
  const gateway = (await Consumer.at(brokers[0].port)).client;
  const operator = await connect(brokers[0].port, { clientId: 'olga', clean: false });
  await operator.mqtt.publishAsync(stateTopic(1), 'x', { qos: 1, retain: true });
  for (const { mqtt } of [gateway, operator]) await mqtt.subscribeAsync(inShard('mesh/v1/#'), { qos: 1 });
  for (const { port } of brokers) {
    const { mqtt } = await connect(port);
    for (const qos of [0, 1, 2] as const) await mqtt.publishAsync(stateTopic(1), 'x', { qos });
    await mqtt.publishAsync(meta, '{}', { qos: 1 });
  }
  await eventually(() => expect(operator.payloads(inShard(stateTopic(1)))).toHaveLength(7));
  await eventually(() => expect(gateway.payloads(inShard(meta))).toHaveLength(2));
  expect(gateway.payloads(inShard(stateTopic(1)))).toEqual([]);
});
