import { once } from 'node:events';
import { describe, expect, it } from 'vitest';
import {
  beginComparison,
  decodeEntries,
  onDigest,
  onKeys,
  RetainedDigest,
} from '../../../../broker/federation/retained/index.ts';
import { FRAME_HEADER_BYTES } from '../../../../broker/federation/wire/frames.ts';
import { Consumer } from '../../feed/consumer.ts';
import { connect, credentials, startBroker } from '../../support/harness.ts';
import { PacketClient, publishPacket } from '../../support/packet-client.ts';
import { field, packet } from '../validation/bytes.ts';

const { open } = PacketClient;
const PERSISTENT = { clientId: 'app', clean: false, properties: { sessionExpiryInterval: 600 } };

describe.each<{ name: string; hotPath: boolean; session: Partial<typeof PERSISTENT> }>([
  { name: 'a clean session on the fast path', hotPath: true, session: {} },
  { name: 'a clean session without the fast path', hotPath: false, session: {} },
  { name: 'a persistent session', hotPath: true, session: PERSISTENT },
])('MQTT 5 delivery to $name', ({ hotPath, session }) => {
  it('keeps the order of repeated, empty and numeric user properties', async () => {
    const { port } = await startBroker({ hotPath });
    const subscriber = await (await open(port, session)).subscribe('t');
    const pairs = [
      ['b', ''],
      ['2', 'x'],
      ['b', 'y'],
      ['1', 'z'],
    ];
    const block = Buffer.concat(pairs.flatMap((pair) => [Buffer.of(0x26), ...pair.map(field)]));
    const sent = packet(0x32, field('t'), [0, 1], block.length, block, [65]);
    const received = once(subscriber.socket, 'data');
    (await open(port)).send(sent);
    expect(await received).toEqual([sent]);
  });

  it('reports the identifiers of the subscriptions that cause each delivery', async () => {
    const { port } = await startBroker({ hotPath });
    const [subscriber, publisher] = [await open(port, session), await open(port)];
    const ids = async (): Promise<unknown> =>
      [(await subscriber.message()).properties?.subscriptionIdentifier].flat().sort();
    await publisher.publish('a/b', 'retained', { retain: true });
    await subscriber.subscribe('a/#', {}, 1);
    expect(await ids()).toEqual([1]);
    await subscriber.subscribe('a/+', {}, 268_435_455);
    expect(await ids()).toEqual([268_435_455]);
    await publisher.publish('a/b', 'live');
    expect(await ids()).toEqual([1, 268_435_455]);
    await subscriber.subscribe('$share/g/s', { qos: 0 }, 7);
    await publisher.publish('s', 'shared');
    expect(await ids()).toEqual([7]);
  });

  it('applies No Local, Retain As Published and Retain Handling', async () => {
    const { port } = await startBroker({ hotPath });
    const [client, other] = [await open(port, session), await open(port)];
    await client.subscribe('a/b', { nl: true, rap: true });
    await client.send(publishPacket('a/b', 'own', { qos: 0 })).publish('a/b', 'own');
    await other.publish('a/b', 'other', { retain: true });
    expect(await client.message()).toMatchObject({ payload: 'other', retain: true });
    await client.subscribe('a/b', { nl: true, rh: 1 });
    await client.subscribe('a/+', { qos: 0, rh: 2 });
    await client.expectIdle();
    expect(await client.send(publishPacket('a/b', 'echo')).message()).toMatchObject({ payload: 'echo', qos: 0 });
    await client.next('puback');
    await client.subscribe('a/#', { rh: 1 });
    expect(await client.message()).toMatchObject({ payload: 'other', retain: true });
  });

  it('uses topic aliases in both directions', async () => {
    const { port } = await startBroker({ hotPath });
    const properties = { ...session.properties, topicAliasMaximum: 1 };
    const subscriber = await (await open(port, { ...session, properties })).subscribe('t/+');
    const publisher = await open(port);
    const seen = [];
    for (const topic of ['t/a', '', 't/b', '']) {
      await publisher.publish(topic, 'x', { properties: { topicAlias: 9, contentType: 'c' } });
      const message = await subscriber.message();
      expect(message).toMatchObject({ payload: 'x', properties: { contentType: 'c' } });
      seen.push([message.topic, message.properties?.topicAlias]);
    }
    expect(seen).toEqual([
      ['t/a', 1],
      ['', 1],
      ['t/b', undefined],
      ['t/b', undefined],
    ]);
  });

  it("respects the client's Receive Maximum and Maximum Packet Size", async () => {
    const { port } = await startBroker({ hotPath });
    const properties = { ...session.properties, receiveMaximum: 1, maximumPacketSize: 100 };
    const subscriber = await (await open(port, { ...session, properties })).subscribe('t', { qos: 2 });
    const publisher = await connect(port, { protocolVersion: 5 });
    for (const [bytes, qos] of [
      [93, 1],
      [92, 2],
      [93, 2],
      [1, 1],
    ] as const)
      await publisher.mqtt.publishAsync('t', 'x'.repeat(bytes), { qos });
    const { payload, messageId = 0 } = await subscriber.message();
    expect(payload).toHaveLength(92);
    await subscriber.expectIdle();
    expect((await subscriber.send({ cmd: 'pubrec', messageId, reasonCode: 0x80 }).message()).payload).toBe('x');
  });
});

it.each([true, false])('feeds MQTT 5 readings to gateways (fast path: %s)', async (hotPath) => {
  const { port } = await startBroker({ hotPath });
  const { mqtt } = await connect(port, { protocolVersion: 5 });
  for (const properties of [{}, { contentType: 'c', topicAlias: 1 }]) {
    for (const qos of [0, 1, 2] as const)
      await mqtt.publishAsync('mesh/v1/home/d1/state', `${qos}`, { qos, properties });
  }
  expect((await (await Consumer.at(port)).drain()).payloads).toEqual(['0', '1', '2', '0', '1', '2']);
});

it('repairs a retained message with its properties', () => {
  const properties = { encoded: 'AQE=', expiry: { intervalS: 9, sinceMs: 5 } };
  const entry = { topic: 't', payload: Buffer.of(1), qos: 1 as const, stampMs: 5, stampBroker: 'b', properties };
  const [empty, full] = [new RetainedDigest(), new RetainedDigest()];
  full.add(entry);
  const body = ([frame]: Buffer[]): Buffer => (frame as Buffer).subarray(FRAME_HEADER_BYTES);
  const sums = body(onDigest(body([beginComparison(empty)]), full, () => [entry]));
  const keys = body(onDigest(sums, empty, () => []));
  expect(decodeEntries(body(onKeys(keys, () => [entry])))).toEqual([entry]);
});

describe('MQTT 5 reason codes', () => {
  const { password, ...account } = credentials('device', 'd1');
  const device = { ...account, password: Buffer.from(password) };
  const own = 'mesh/v1/home/d1/state';

  it('refuses a forbidden publish in order, and keeps the connection', async () => {
    const client = await open((await startBroker()).port, device);
    client.send(...[own, 'secret', own].map((topic, at) => publishPacket(topic, '{}', { messageId: at + 1 })));
    expect([await client.next('puback'), await client.next('puback'), await client.next('puback')]).toMatchObject([
      { messageId: 1, reasonCode: 0 },
      { messageId: 2, reasonCode: 0x87, properties: { reasonString: expect.stringContaining('"secret"') } },
      { messageId: 3, reasonCode: 0 },
    ]);
    client.send(publishPacket('secret', '', { qos: 0 }), publishPacket('secret', '', { qos: 2 }), {
      cmd: 'pubrel',
      messageId: 1,
    });
    expect((await client.next('pubrec')).reasonCode).toBe(0x87);
    expect((await client.next('pubcomp')).reasonCode).toBe(0x92);
  });

  it.each([{ requestProblemInformation: false }, { maximumPacketSize: 20 }])(
    'omits reason strings with %o',
    async (properties) => {
      const client = await open((await startBroker()).port, { ...device, properties });
      expect(await client.send(publishPacket('secret', '')).next('puback')).toMatchObject({
        reasonCode: 0x87,
        length: 4,
      });
    },
  );

  it('gives each filter its own code, and names the limit', async () => {
    const { port, log } = await startBroker({ limits: { subscriptionsPerClientMax: 1 } });
    const client = await open(port, device);
    const subscriptions = [own, 'secret', '$share/g', `${own}/x`].map((topic) => ({ topic, qos: 1 as const }));
    client.send(
      { cmd: 'subscribe', messageId: 1, subscriptions },
      { cmd: 'unsubscribe', messageId: 2, unsubscriptions: [own, own] },
    );
    expect((await client.next('suback')).granted).toEqual([1, 0x87, 0x8f, 0x97]);
    expect((await client.next('unsuback')).granted).toEqual([0, 0x11]);
    expect(log.find(({ code }) => code === 'SUBSCRIPTIONS_EXHAUSTED')?.['reason']).toContain(
      'subscriptionsPerClientMax',
    );
  });

  it('accepts no packet that a small journal cannot hold', async () => {
    const { port } = await startBroker({ journal: { bytesMax: 1_048_576 } });
    expect((await open(port)).connack?.properties?.maximumPacketSize).toBe(262_144);
  });

  it('announces its limits, and explains refusals and disconnects', async () => {
    const { port } = await startBroker({ limits: { keepaliveSMax: 600, receiveMaximum: 1, packetBytesMax: 256 } });
    const first = await open(port);
    const clientId = first.connack?.properties?.assignedClientIdentifier as string;
    expect(first.connack?.properties).toEqual({
      assignedClientIdentifier: expect.stringMatching(/^[\w-]+$/),
      serverKeepAlive: 600,
      receiveMaximum: 1,
      maximumPacketSize: 256,
      topicAliasMaximum: 128,
    });
    const second = await open(port, { clientId });
    expect((await first.next('disconnect')).reasonCode).toBe(0x8e);
    await second.send(publishPacket('t', '', { qos: 2 })).next('pubrec');
    expect((await second.send(publishPacket('t', '', { qos: 2, messageId: 2 })).next('disconnect')).reasonCode).toBe(
      0x93,
    );
    expect(
      await (await open(port)).send(publishPacket('t', 'x'.repeat(256), { qos: 0 })).next('disconnect'),
    ).toMatchObject({
      reasonCode: 0x95,
      properties: { reasonString: expect.stringContaining('packetBytesMax') },
    });
    expect((await (await open(port, { keepalive: 1 })).next('disconnect')).reasonCode).toBe(0x8d);
    expect((await open(port, { password: Buffer.from('wrong') })).connack?.reasonCode).toBe(0x86);
    expect((await open(port, { properties: { authenticationMethod: 'SCRAM-SHA-1' } })).connack?.reasonCode).toBe(0x8c);
    expect((await open(port, { properties: { authenticationData: Buffer.of(1) } })).connack?.reasonCode).toBe(0x82);
  });
});
