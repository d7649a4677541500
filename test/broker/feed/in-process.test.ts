import { once } from 'node:events';
import type { MqttClient } from 'mqtt';
import { describe, expect, it, vi } from 'vitest';
import { systemClock } from '../../../core/base/time/index.ts';
import {
  connectBroker,
  type LocalFeed,
  localFeedOf,
  openBrokerChannel,
  routeInProcess,
  routeOverChannel,
} from '../../../core/net/mqtt/index.ts';
import { type FeedMessage, type FeedRequest, SHARD_COUNT, shardOf } from '../../../core/protocol/index.ts';
import { eventually } from '../../support/eventually.ts';
import { cleanup, connect, credentials, startBroker, startChain, type TestBroker } from '../support/harness.ts';
import { MemoryLog } from '../support/memory-log.ts';
import { Consumer, publishMany, stateTopic } from './consumer.ts';

type Login = ReturnType<typeof credentials>;

const origin = 'b1';

async function connectTo(address: string, login: Login): Promise<MqttClient> {
  const client = connectBroker(`mqtts://${address}`, { ...login, reconnectPeriod: 0 });
  cleanup(() => client.endAsync(true));
  await new Promise((resolve, reject) => client.once('connect', resolve).once('error', reject));
  return client;
}

/** The broker has no certificate, so a client that used its socket would fail. */
function connectInProcess({ broker, port }: TestBroker, login: Login): Promise<MqttClient> {
  cleanup(routeInProcess(`127.0.0.1:${port}`, (stream) => broker.acceptInProcess(stream)));
  return connectTo(`127.0.0.1:${port}`, login);
}

/** A gateway that reads the feed through in-process calls. */
async function gatewayIn(broker: TestBroker, of = origin) {
  const feed = localFeedOf(await connectInProcess(broker, credentials('gateway', 'g2'))) as LocalFeed;
  const state = await feed.request({ type: 'state', id: 0, origin: of });
  const epoch = state.type === 'state' ? state.epoch : '';
  const offsets = new Array<number>(SHARD_COUNT).fill(0);
  const drain = async (): Promise<FeedMessage[]> => {
    const from = [...offsets.entries()];
    const batch = await feed.request({ type: 'fetch', id: 0, origin: of, epoch, from, waitMs: 0 });
    if (batch.type !== 'batch') throw new Error(JSON.stringify(batch));
    for (const { shard, next } of batch.advances) offsets[shard] = next;
    const later = batch.hasMore ? await drain() : [];
    return [...batch.messages, ...later];
  };
  await drain();
  return { feed, epoch, drain };
}

describe('a connection inside the process', () => {
  it('has the logins and permissions of a socket', async () => {
    const broker = await startBroker({ id: origin });
    const wrong = { ...credentials('gateway', 'g1'), password: 'wrong' };
    await expect(connectInProcess(broker, wrong)).rejects.toThrow(/refused/);
    const device = await connectInProcess(broker, credentials('device', 'd1'));
    const feed = localFeedOf(device) as LocalFeed;
    const request: FeedRequest = { type: 'state', id: 0, origin };
    await expect(feed.request(request)).rejects.toMatchObject({ code: 'TOPIC_FORBIDDEN' });
    await device.publishAsync(stateTopic(1), 'own', { qos: 1 });
    device.publish(stateTopic(2), 'foreign', { qos: 1 });
    await eventually(() => expect(device.connected).toBe(false));
    expect(broker.codes()).toContain('TOPIC_FORBIDDEN');
    await expect(feed.request(request)).rejects.toMatchObject({ code: 'UNREACHABLE' });
  });

  it.each([
    ['a session', 0, 'mesh/v1/home/+/decoded', true],
    ['a persistent session', 0, 'mesh/v1/home/+/decoded', false],
    ['a share group', 0, '$share/views/mesh/v1/home/+/decoded', true],
    ['a session behind a link', 1, 'mesh/v1/home/+/decoded', true],
  ])('shows a gateway whether %s subscribes to a topic', async (_, at, filter, clean) => {
    const brokers = await startChain(2);
    const feed = localFeedOf(await connectInProcess(brokers[0]!, credentials('gateway', 'g1'))) as LocalFeed;
    const topic = 'mesh/v1/home/d1/decoded';
    await eventually(() => expect(feed.hasSubscribers(topic)).toBe(false));
    const subscriber = await connect(brokers[at]!.port, { ...credentials('gateway', 'g2'), clientId: 'g2', clean });
    await subscriber.mqtt.subscribeAsync(filter, { qos: 1 });
    await eventually(() => expect(feed.hasSubscribers(topic)).toBe(true));
    expect(feed.hasSubscribers('homeassistant/lattice/d1/state')).toBe(false);
  });

  it('closes when the broker stops, and is refused afterwards', async () => {
    const broker = await startBroker({ id: origin });
    const client = await connectInProcess(broker, credentials('gateway', 'g1'));
    await Promise.all([once(client.stream, 'close'), broker.stop()]);
    await expect(connectInProcess(broker, credentials('gateway', 'g1'))).rejects.toThrow(/ECONNREFUSED/);
  });

  it('carries more than its window over a channel between threads', async () => {
    const { broker, port } = await startBroker({ id: origin });
    const channel = openBrokerChannel('channel.invalid:1', (stream) => broker.acceptInProcess(stream));
    routeOverChannel(channel);
    cleanup(() => channel.port.close());
    const client = await connectTo(channel.address, credentials('gateway', 'g1'));
    const received: string[] = [];
    await client
      .on('message', (_topic, payload) => received.push(`${payload}`))
      .subscribeAsync('mesh/v1/home/+/state', { qos: 1 });
    const sent = await publishMany(port, 100, 5_000);
    await eventually(() => expect(received).toEqual(sent));
    await Promise.all([once(client.stream, 'close'), broker.stop()]);
  });
});

describe('the feed by calls', () => {
  it('equals the feed over MQTT, and reads the disk only when it is far behind', async () => {
    const journal = new MemoryLog();
    const broker = await startBroker({ id: origin }, { openJournal: async () => journal });
    const { drain } = await gatewayIn(broker);
    const read = vi.spyOn(journal, 'read');
    const { mqtt } = await connect(broker.port, { ...credentials('device', 'd1'), protocolVersion: 5 });
    for (const retain of [false, true])
      await mqtt.publishAsync(stateTopic(1), 'ü', { qos: 1, retain, properties: { contentType: 'text' } });
    const messages = await drain();
    await publishMany(broker.port, 100);
    messages.push(...(await drain()));
    expect(read).not.toHaveBeenCalled();
    await publishMany(broker.port, 100);
    const other = await connect(broker.port);
    for (let count = 0; count < 22; count++)
      await other.mqtt.publishAsync('not/ingested', Buffer.alloc(100_000), { qos: 1, retain: true });
    messages.push(...(await drain()));
    expect(read).toHaveBeenCalled();
    const asText = (list: FeedMessage[]) => list.map((message) => ({ ...message, payload: `${message.payload}` }));
    expect(messages).toHaveLength(202);
    expect(asText(messages)).toEqual(asText((await (await Consumer.at(broker.port)).drain()).messages));
  });

  it('relays to other brokers, and reports when one leaves', async () => {
    const [own, other] = (await startChain(2)) as [TestBroker, TestBroker];
    const { feed, drain } = await gatewayIn(own, 'b2');
    const sent = await publishMany(other.port, 3);
    expect((await drain()).map(({ payload }) => `${payload}`)).toEqual(sent);
    feed.onChange = vi.fn();
    await other.stop();
    await eventually(() => expect(feed.onChange).toHaveBeenCalled());
  });

  it('writes a deferred commit together with the next reading', async () => {
    const journal = new MemoryLog();
    let aheadMs = 0;
    const clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + aheadMs };
    const broker = await startBroker({ id: origin }, { clock, openJournal: async () => journal });
    const { feed, epoch } = await gatewayIn(broker);
    const { mqtt } = await connect(broker.port, credentials('device', 'd1'));
    await mqtt.publishAsync(stateTopic(1), 'x', { qos: 1 });
    const setTimer = vi.spyOn(clock, 'setTimer');
    const cursors = [{ shard: shardOf('home', 'd1'), offset: 1, counts: {} }];
    const committed = feed.request({ type: 'commit', id: 0, origin, epoch, cursors, mayDefer: true });
    expect(setTimer.mock.calls.map(([delayMs]) => delayMs)).toEqual([10_000]);
    aheadMs = 1_000;
    const append = vi.spyOn(journal, 'append');
    await mqtt.publishAsync(stateTopic(1), 'y', { qos: 1 });
    expect(append.mock.calls.some(([record]) => Buffer.from(record).includes('feedCommit'))).toBe(true);
    expect(await committed).toEqual({ type: 'committed' });
  });
});
