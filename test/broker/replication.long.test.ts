import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import { describe, expect, it } from 'vitest';
import { openCopyFolder } from '../../broker/replication/index.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { SWITCHES_TOPIC } from '../../core/protocol/automations/switch-list.ts';
import { type BrokerHealth, shardOf } from '../../core/protocol/index.ts';
import { adminAccount } from '../../gateway/admin/accounts.ts';
import { filesWith, newKeyFile } from '../support/encryption.ts';
import { eventually } from '../support/eventually.ts';
import { FaultProxy } from '../support/fault-proxy.ts';
import { freePorts } from '../support/free-port.ts';
import { Consumer, publishMany, stateTopic } from './feed/consumer.ts';
import { cleanup, connect, credentials, SITE_KEY, startBroker, type TestBroker } from './support/harness.ts';
import { PacketClient, publishPacket } from './support/packet-client.ts';
import { addUploader, exchange, getOf } from './support/uploads.ts';

const COMMANDS = 'mesh/v1/home/d1/cmd';

interface Site {
  brokers: TestBroker[];
  /** The links of b1. */
  proxies: FaultProxy[];
  restart(index: number): Promise<void>;
}

async function startSite(count: number, parts: Record<string, unknown> = {}): Promise<Site> {
  const ports = await freePorts(count);
  const proxies = await Promise.all(ports.slice(1).map((port) => FaultProxy.open(port)));
  cleanup(() => Promise.all(proxies.map((proxy) => proxy.close())));
  const brokers: TestBroker[] = [];
  const restart = async (index: number): Promise<void> => {
    const all = ports.map((port, at) => {
      return { id: `b${at + 1}`, host: '127.0.0.1', port: index === 0 ? proxies[at - 1]?.port : port };
    });
    const links = { listen: { port: ports[index] }, peers: all.toSpliced(index, 1) };
    brokers[index] = await startBroker(
      { ...parts, id: `b${index + 1}`, ack: 'replicated', links },
      {},
      brokers[index]?.dataDir,
    );
  };
  for (let index = count - 1; index >= 0; index--) await restart(index);
  // In parallel, so that none waits for a peer that has gone.
  cleanup(() => Promise.all(brokers.map((broker) => broker.stop())));
  await eventually(() => expect(brokers.map(({ broker }) => broker.unavailableReason()).join('')).toBe(''));
  return { brokers, proxies, restart };
}

async function replicationOf({ port, broker }: TestBroker): Promise<BrokerHealth['replication']> {
  const client = await connect(port);
  await client.mqtt.subscribeAsync(`mesh/v1/home/${broker.addresses.id}/health`);
  const health = await eventually(() => JSON.parse(client.payloads()[0] as string) as BrokerHealth);
  await client.mqtt.endAsync();
  return health.replication;
}

/** Reads the copy of b1's journal in the folder of a stopped broker. */
async function copyIn({ dataDir }: TestBroker) {
  const { found } = await openCopyFolder({
    directory: join(dataDir, 'copies'),
    journal: {},
    bounds: { queueMessagesMax: 1e6, queueBytesMax: 1e9, messagesMax: 1e6, tombstonesMax: 1e6 },
    clock: systemClock,
    log: pino({ level: 'silent' }),
  });
  cleanup(() => Promise.all(found.map(({ log }) => log.close())));
  const copies = found.filter(({ label }) => label.origin === 'b1');
  expect(copies).toHaveLength(1);
  return { log: copies[0]!.log, state: await copies[0]!.replay() };
}

/** Connects as the gateway's automations do, and registers the command topics of the device d1 and a plug with the broker as switches. */
async function listSwitch(port: number, further = {}) {
  const automations = await connect(port, { ...adminAccount(SITE_KEY), protocolVersion: 5 });
  const userProperties = {
    ...further,
    switch: ['not JSON', ...[COMMANDS, 'cmnd/plug/POWER'].map((topic) => JSON.stringify({ topic, safe: 'OFF' }))],
  };
  await automations.mqtt.subscribeAsync(SWITCHES_TOPIC, { qos: 0, properties: { userProperties } });
  return automations;
}

function openSwitch(port: number, clientId: string): Promise<PacketClient> {
  const { username, password } = credentials('device', 'd1');
  return PacketClient.open(port, {
    protocolVersion: 4,
    clean: false,
    clientId,
    username,
    password: Buffer.from(password),
  });
}

describe('ack: replicated', () => {
  it('seeds a stale copy, which has the feed and the sessions, and is trimmed and encrypted', async () => {
    const journal = { bytesMax: 4 * 1_024 * 1_024, segmentBytes: 64 * 1_024 };
    const { brokers, restart } = await startSite(3, { journal, encryptionKeyFile: newKeyFile() });
    const [b1, b2, b3] = brokers as [TestBroker, TestBroker, TestBroker];
    const subscriber = await connect(b1.port, { clientId: 'keeper', clean: false });
    await subscriber.mqtt.subscribeAsync('queued', { qos: 1 });
    await subscriber.mqtt.endAsync();
    await b3.stop();
    // Removing b3 from the peers for a while lets b1 trim what it lacks.
    const { linkPort } = b2.broker.addresses;
    const address = (port = 0) => ({ host: '127.0.0.1', port, isTls: false, isWebSocket: false, path: '/' });
    b1.broker.setPeers([{ id: 'b2', address: address(linkPort) }], ['b3']);
    const consumer = await Consumer.at(b1.port);
    for (let round = 0; round < 2; round++) {
      await publishMany(b1.port, 1_000, 1_000);
      await consumer.commitAll();
    }
    // b2's copy is trimmed as b1 trims.
    const firstSegments = (): string[] =>
      readdirSync(b2.dataDir, { recursive: true, encoding: 'utf8' }).filter((path) => /b1-.*\/0{20}\.log$/.test(path));
    await eventually(() => expect(firstSegments()).toEqual([]));
    await restart(2);
    const seeded = brokers[2] as TestBroker;
    const peers = [b2, seeded].map(({ broker: { addresses } }) => ({
      id: addresses.id,
      address: address(addresses.linkPort),
    }));
    b1.broker.setPeers(peers, []);
    await eventually(() => expect(b1.broker.reachable()).toHaveLength(2));
    await b2.stop();
    const { mqtt } = await connect(b1.port);
    // Larger than a datagram.
    await mqtt.publishAsync('queued', 'secret'.repeat(100_000), { qos: 2 });
    await mqtt.publishAsync(stateTopic(1), 'unstored', { qos: 1 });
    const { epoch, shards } = await consumer.state();
    await Promise.all([seeded.stop(), b1.stop()]);

    const { state, log } = await copyIn(seeded);
    expect(state.feed.epoch).toBe(epoch);
    expect(state.feed.received).toEqual(shards.map(({ received }) => received));
    expect(state.feed.cursorsOf('home').reduce((sum, { offset }) => sum + offset, 0)).toBe(2_000);
    expect([...state.sessions.values()].map(({ queue }) => queue.size)).toContain(1);
    expect(log.bytes).toBeLessThan(1_000_000);
    expect(filesWith(seeded.dataDir, 'secret')).toEqual([]);
  });

  it('one of three brokers that is cut off acknowledges nothing, and turns devices away until it is back', async () => {
    const { brokers, proxies } = await startSite(3);
    const b1 = brokers[0] as TestBroker;
    const will = { topic: 'will', payload: Buffer.from('gone'), qos: 1, retain: true } as const;
    const kinds = [{}, { retain: true }, { qos: 2 }] as const;
    const clients = await Promise.all(kinds.map(() => PacketClient.open(b1.port, { protocolVersion: 4, will })));
    const mqtt5 = await PacketClient.open(b1.port);
    // The first message on a topic goes through Aedes, later ones take the fast path.
    for (const client of [...clients, mqtt5]) await client.publish(stateTopic(1), 'before');
    const token = await addUploader(b1.port, 'logger');
    expect(await exchange(b1.port, getOf(token))).toMatch(/^HTTP\/1.1 200/);
    for (const proxy of proxies) proxy.stall();
    const upload = exchange(b1.port, getOf(token));
    for (const [at, client] of clients.entries()) client.send(publishPacket(stateTopic(1), 'during', kinds[at]));
    mqtt5.send(publishPacket(stateTopic(1), 'during'));
    for (const client of clients) await client.next('closed');
    expect(await mqtt5.next('disconnect')).toMatchObject({ reasonCode: 0x9c });
    expect(await upload).toMatch(/^HTTP\/1.1 503.*BROKER_CUT_OFF/s);
    expect(b1.broker.unavailableReason()).toMatch(/cannot make a second copy/);
    // Poll, because a peer counts as unreachable only once its heartbeats time out, which can be after its acknowledgements do.
    await eventually(() => expect(b1.broker.unavailableReason()).toMatch(/b2 is unreachable, b3 is unreachable/));
    await expect(connect(b1.port, credentials('device', 'd1'))).rejects.toThrow('Server unavailable');
    expect(await replicationOf(b1)).toMatchObject({ state: 'stopped', canAcknowledge: false, holders: [] });
    const operator = await PacketClient.open(b1.port, { protocolVersion: 4 });
    await operator.send(publishPacket(stateTopic(1), 'refused')).next('closed');

    for (const proxy of proxies) {
      proxy.mend();
      proxy.reset();
    }
    await eventually(() => expect(b1.broker.unavailableReason()).toBeUndefined());
    const after = await PacketClient.open(b1.port);
    await after.publish(stateTopic(1), 'after');
    await (await after.subscribe('will')).expectIdle();
  });

  it('a broker that is cut off still carries commands and reports of switches, but acknowledges nothing', async () => {
    const { brokers, proxies } = await startSite(3);
    const { port } = brokers[0] as TestBroker;
    const automations = await listSwitch(port);
    const topic = 'mesh/v1/home/d1/state';
    const kinds = [{}, { retain: true }, { qos: 2 }] as const;
    const plugs = await Promise.all(
      [0, 1, 2, 3].map(async (at) => (await openSwitch(port, `p${at}`)).subscribe(COMMANDS)),
    );
    for (const plug of plugs) await plug.publish(topic, 'before');
    await plugs.pop()?.disconnect();
    const sensor = await openSwitch(port, 'sensor');
    for (const proxy of proxies) proxy.stall();
    for (const [at, plug] of plugs.entries()) plug.send(publishPacket(topic, 'during', kinds[at]));
    await sensor.next('closed');
    await expect(connect(port, credentials('device', 'd2'))).rejects.toThrow('Server unavailable');
    // The returning plug relies on the subscription in its stored session.
    const returned = await eventually(async () => {
      const plug = await openSwitch(port, 'p3');
      expect(plug.connack).toMatchObject({ returnCode: 0, sessionPresent: true });
      return plug;
    });
    plugs.push(returned);
    for (const plug of plugs) plug.send(publishPacket(topic, 'report', { messageId: 2 }));
    await eventually(() => expect(automations.payloads().filter(Boolean)).toEqual(plugs.map(() => 'report')));
    await automations.mqtt.publishAsync(COMMANDS, 'off');
    for (const plug of plugs) expect(await plug.message()).toMatchObject({ payload: 'off' });

    for (const proxy of proxies) {
      proxy.mend();
      proxy.reset();
    }
    for (const plug of plugs) await plug.next('closed');
  });

  it('a broker that is cut off still journals QoS 0 readings, so that the feed has no gap', async () => {
    const { brokers, proxies } = await startSite(3);
    const b1 = brokers[0] as TestBroker;
    for (const proxy of proxies) proxy.stall();
    await eventually(() => expect(b1.broker.unavailableReason()).toMatch(/b2 is unreachable, b3 is unreachable/));
    const { mqtt } = await connect(b1.port);
    await mqtt.subscribeAsync('last');
    // The first message on a topic goes through Aedes, later ones take the fast path.
    for (const payload of ['first', 'second', 'retained'])
      await mqtt.publishAsync(stateTopic(1), payload, { retain: payload === 'retained' });
    await Promise.all([once(mqtt as never, 'message'), mqtt.publishAsync('last', '')]);

    for (const proxy of proxies) {
      proxy.mend();
      proxy.reset();
    }
    await eventually(() => expect(b1.broker.unavailableReason()).toBeUndefined());
    const consumer = await Consumer.at(b1.port);
    const { payloads, lost } = await eventually(async () => {
      const drained = await consumer.drain();
      expect(drained.payloads.length + drained.lost).toBe(3);
      return drained;
    });
    expect({ payloads, lost }).toEqual({ payloads: ['first', 'second', 'retained'], lost: 0 });
  });

  it('keeps its epoch for a gateway that has read from a copy what the broker is still holding back', async () => {
    const { brokers, proxies } = await startSite(2);
    const [b1, b2] = brokers as [TestBroker, TestBroker];
    const consumer = await Consumer.at(b1.port);
    const { epoch } = await consumer.state();
    const device = await PacketClient.open(b1.port);
    for (const proxy of proxies) proxy.silence('fromTarget');
    device.send(publishPacket(stateTopic(1), 'unconfirmed'));
    await eventually(() => expect(filesWith(b2.dataDir, 'unconfirmed')).not.toEqual([]));
    const cursors = [{ shard: shardOf('home', 'd1'), offset: 1, counts: { stored: 1 } }];
    await consumer.ask('committed', { type: 'commit', origin: 'b1', epoch, cursors });
    expect(await consumer.state()).toMatchObject({ epoch });
  });

  it('a draining broker sends a switch to a healthy one, and takes it only if it comes back', async () => {
    const { port, broker } = (await startSite(2)).brokers[0] as TestBroker;
    const { mqtt } = await listSwitch(port);
    await eventually(() => expect(broker.hasAlternative()).toBe(true));
    const plug = await (await openSwitch(port, 'plug')).subscribe(COMMANDS);
    await mqtt.publishAsync('mesh/v1/home/b1/cmd', '{"id":"1","method":"drain"}');
    await plug.next('closed');
    expect((await openSwitch(port, 'plug')).connack?.returnCode).toBe(3);
    await (await openSwitch(port, 'plug')).publish('mesh/v1/home/d1/state', 'acknowledged');
  });

  it.each([false, true])(
    'a broker that stops switches a plug off, unless it will reconnect: %s',
    async (willReconnect) => {
      const { port, broker } = (await startSite(1)).brokers[0] as TestBroker;
      const { mqtt } = await listSwitch(port);
      const shim = await (await openSwitch(port, 'shim')).subscribe(COMMANDS);
      const plug = await (await PacketClient.open(port, { protocolVersion: 4 })).subscribe('cmnd/plug/#');
      await mqtt.endAsync();
      broker.willReconnect = (address, localAddress) =>
        willReconnect && address === '127.0.0.1' && localAddress === address;
      await broker.stop();
      if (!willReconnect) expect(await plug.message()).toMatchObject({ payload: 'OFF' });
      for (const client of [plug, shim]) await client.next('closed');
    },
  );

  it("a broker copies a switch's messages to a gateway that cannot ingest, and still acknowledges them", async () => {
    const { port } = (await startSite(1)).brokers[0] as TestBroker;
    const plug = await (await openSwitch(port, 'plug')).subscribe(COMMANDS);
    const automations = await listSwitch(port, { reports: '1' });
    await eventually(async () => {
      await plug.publish('mesh/v1/home/d1/state', 'report');
      expect(automations.payloads()).toContain('report');
    });
  });

  it('the last of two brokers carries on with one copy, and says so until the other has caught up', async () => {
    const { brokers, restart } = await startSite(2);
    const [b1, b2] = brokers as [TestBroker, TestBroker];
    await b2.stop();
    await publishMany(b1.port, 1);
    expect(await replicationOf(b1)).toMatchObject({
      state: 'single',
      canAcknowledge: true,
      reason: 'b2 is unreachable',
    });
    await restart(1);
    await eventually(async () =>
      expect(await replicationOf(b1)).toMatchObject({ state: 'replicated', holders: ['b2'] }),
    );
  });
});
