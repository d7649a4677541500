import { describe, expect, it } from 'vitest';
import { brokerConfigSchema } from '../../../broker/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { FEED_REQUEST_TOPIC, shardOf } from '../../../core/protocol/index.ts';
import { eventually } from '../../support/eventually.ts';
import { accountWriter } from '../support/accounts.ts';
import { connect, credentials, startBroker, testConfig } from '../support/harness.ts';
import { MemoryLog } from '../support/memory-log.ts';
import { Consumer, publishMany, stateTopic } from './consumer.ts';

const TOPIC = stateTopic(1);
const shard = shardOf('home', 'd1');
const origin = 'b1';

describe('the feed of one broker', () => {
  it.each([true, false])('has each reading once, in order, with time and account (hotPath %s)', async (hotPath) => {
    const { port } = await startBroker({ hotPath });
    const beforeMs = Date.now();
    const will = { topic: TOPIC, payload: Buffer.from('will'), qos: 0, retain: false } as const;
    const { mqtt } = await connect(port, { ...credentials('device', 'd1'), will });
    const sent: string[] = [];
    for (const retain of [false, true]) {
      for (const qos of [0, 1, 0, 2] as const)
        await mqtt.publishAsync(TOPIC, sent[sent.push(`n${sent.length}`) - 1] as string, { qos, retain });
    }
    await mqtt.publishAsync(TOPIC, '', { qos: 1, retain: true });
    await mqtt.publishAsync('mesh/v1/home/d1/meta', '{}', { qos: 1 });
    mqtt.stream.destroy();
    const consumer = await Consumer.at(port);
    await eventually(async () => expect((await consumer.drain()).payloads).toEqual([...sent, 'will']));
    for (const [offset, message] of (await consumer.drain()).messages.entries()) {
      expect(message).toMatchObject({ shard, offset, account: 'd1', topic: TOPIC, isClockSynced: true });
      expect(message.receivedMs).toBeGreaterThanOrEqual(beforeMs - 1);
      expect(message.receivedMs).toBeLessThanOrEqual(Date.now());
    }
  });

  it('answers a long poll when a requested shard gets a message', async () => {
    const { port } = await startBroker({ id: origin });
    const consumer = await Consumer.at(port);
    const { epoch } = await consumer.state();
    const poll = consumer.ask('batch', { type: 'fetch', origin, epoch, from: [[shard, 0]], waitMs: 60_000 });
    for (const device of [2, 1]) await consumer.client.mqtt.publishAsync(stateTopic(device), 'x', { qos: 1 });
    const { messages, advances } = await poll;
    expect([...messages]).toMatchObject([{ topic: TOPIC }]);
    expect(advances).toMatchObject([{ shard, next: 1, lost: 0 }]);
  });

  it('keeps the greatest commit, and ends the epoch when a consumer is ahead of the journal', async () => {
    const { port } = await startBroker({ id: origin });
    await publishMany(port, 100);
    const consumer = await Consumer.at(port);
    const { epoch } = await consumer.state();
    const commit = (offset: number) => ({
      type: 'commit' as const,
      origin,
      epoch,
      cursors: [{ shard, offset, counts: { stored: offset } }],
    });
    await Promise.all([3, 3, 2].map((offset) => consumer.ask('committed', commit(offset))));
    expect((await consumer.state()).shards[shard]).toMatchObject({ offset: 3, counts: { stored: 3 } });
    expect(await consumer.ask('error', commit(1_000))).toMatchObject({ reason: 'epoch' });
    expect((await consumer.state()).epoch).not.toBe(epoch);
  });

  it.each([true, false])('ingests all that a device may have announced, in one shard (hotPath %s)', async (hotPath) => {
    const { port } = await startBroker({ hotPath });
    const write = await accountWriter(port);
    const grant = (name: string, ...publish: string[]) => write(name, { acl: { publish, subscribe: [], deny: [] } });
    await Promise.all([grant('d1', 'a/#', 'homeassistant/+/d1/#'), grant('d2', 'a/#'), grant('d3', '#')]);
    const will = { topic: 'a/lwt', payload: Buffer.from('will'), qos: 0, retain: false } as const;
    const { mqtt } = await connect(port, { ...credentials('device', 'd1'), will });
    const config = 'homeassistant/sensor/d1/t/config';
    await mqtt.publishAsync(config, '{}', { qos: 1 });
    for (const qos of [0, 1] as const) await mqtt.publishAsync('a/data', `qos${qos}`, { qos });
    await mqtt.publishAsync('a/sensor/t/state', 'matched', { qos: 1 });
    await mqtt.publishAsync('a/debug', 'log', { qos: 1 });
    await mqtt.publishAsync(config, '', { qos: 1, retain: true });
    for (const name of ['d2', 'd3'])
      await (await connect(port, credentials('device', name))).mqtt.publishAsync('a/data', name, { qos: 1 });
    mqtt.stream.destroy();
    const consumer = await Consumer.at(port);
    await eventually(async () => expect((await consumer.drain()).payloads).toContain('will'));
    const { messages } = await consumer.drain();
    const inShard = (one: number) => messages.filter((each) => each.shard === one).map(({ payload }) => `${payload}`);
    expect(inShard(shard)).toEqual(['{}', 'qos0', 'qos1', 'matched', '', 'will']);
    expect(inShard(shardOf('home', 'd3'))).toEqual(['d3']);
    expect(messages).toHaveLength(7);
  });

  it('ingests configured topics by their shard key', async () => {
    const { port } = await startBroker({ ingest: { topics: [{ filter: 'homeassistant/+/SENSOR', keyLevels: [2] }] } });
    const consumer = await Consumer.at(port);
    for (const kind of ['STATE', 'SENSOR'])
      await consumer.client.mqtt.publishAsync(`homeassistant/d1/${kind}`, kind, { qos: 1 });
    expect(await consumer.drain()).toMatchObject({ payloads: ['SENSOR'], messages: [{ shard }] });
  });

  it.each([{ filter: 'a/#/b' }, { filter: '$SYS/#' }, { filter: 'a/+', keyLevels: [3] }])(
    'rejects the configuration %j',
    async (topic) => {
      const { error } = brokerConfigSchema.safeParse(await testConfig('data', { ingest: { topics: [topic] } }));
      expect(error?.issues[0]?.path[0]).toBe('ingest');
    },
  );

  it.each([
    ['device', '{"type":"state","id":1,"origin":"b1"}', 'TOPIC_FORBIDDEN'],
    ['gateway', '{"type":"fetch"}', 'PACKET_MALFORMED'],
  ] as const)('refuses a %s that sends %s', async (role, request, code) => {
    const broker = await startBroker({ id: origin });
    const client = await connect(broker.port, credentials(role, 'x'));
    client.mqtt.publish(FEED_REQUEST_TOPIC, request);
    await eventually(() => expect(client.mqtt.connected).toBe(false));
    expect(broker.codes()).toContain(code);
    expect(client.received).toEqual([]);
  });

  it('on a full disk is unhealthy, still routes QoS 0 readings, and counts them as lost', async () => {
    const journal = new MemoryLog();
    const { port, broker } = await startBroker({ metrics: { port: 0 } }, { openJournal: async () => journal });
    const health = (): Promise<Response> => fetch(`http://127.0.0.1:${broker.addresses.metricsPort}/health`);
    const client = await connect(port);
    await client.mqtt.subscribeAsync(TOPIC);
    journal.failWith = new LatticeError('DISK_FULL', 'full');
    client.mqtt.publish(TOPIC, 'refused');
    await eventually(() => expect(client.payloads()).toEqual(['refused']));
    await eventually(async () => expect((await health()).status).toBe(503));
    expect(await (await health()).json()).toMatchObject({ ok: false, journalFault: 'DISK_FULL' });
    journal.failWith = undefined;
    const consumer = await Consumer.at(port);
    await eventually(async () => expect(await consumer.drain()).toMatchObject({ payloads: [], lost: 1 }));
    expect((await health()).status).toBe(200);
  });

  it('with wear: low acknowledges a reading only once it is in the journal', async () => {
    const journal = new MemoryLog();
    const { port } = await startBroker({ wear: 'low' }, { openJournal: async () => journal });
    await (await connect(port)).mqtt.publishAsync(TOPIC, 'deferred', { qos: 1 });
    expect(journal.records.some(({ payload }) => Buffer.from(payload).includes('deferred'))).toBe(true);
  });
});
