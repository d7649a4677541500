import { pino } from 'pino';
import { describe, expect, it } from 'vitest';
import { loginPassword } from '../../../../core/auth/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { BrokerConnector } from '../../../../core/net/mqtt/index.ts';
import { shardOf } from '../../../../core/protocol/index.ts';
import { MeshClient } from '../../../../gateway/pipeline/ingest/index.ts';
import { cleanup, connect, SITE_KEY, startBroker, type TestBroker } from '../../../broker/support/harness.ts';
import { eventually } from '../../../support/eventually.ts';
import { freePort } from '../../../support/free-port.ts';

const ALL_SHARDS = Array.from({ length: 64 }, (_, shard) => shard);

/** Two unlinked brokers, so that a message shows which one the gateway is connected to. */
async function setUp(): Promise<{ client: MeshClient; first: TestBroker; second: TestBroker; taken: string[] }> {
  const first = await startBroker({ id: 'b1', listen: { port: await freePort() } });
  const second = await startBroker({ id: 'b2' });
  const taken: string[] = [];
  const client = new MeshClient({
    clock: systemClock,
    random: seededRandom(1),
    log: pino({ level: 'silent' }),
    connector: new BrokerConnector({ brokers: [first, second].map(({ port }) => `mqtt://127.0.0.1:${port}`) }),
    gatewayId: 'g1',
    password: loginPassword(SITE_KEY, 'gateway', 'g1'),
    shards: ALL_SHARDS,
    filters: [],
    take: async (topic, payload) => {
      // Record only shadow updates, since the shard subscriptions also deliver broker health messages.
      if (topic.endsWith('/shadow/update')) taken.push(payload.toString());
    },
  });
  cleanup(() => client.stop());
  client.start();
  await client.subscribed;
  return { client, first, second, taken };
}

/** Publishes a message for the gateway's MQTT session. Readings would go through the feed instead. */
async function publishAt({ port }: TestBroker, payload: string): Promise<void> {
  const { mqtt } = await connect(port);
  await mqtt.publishAsync('mesh/v1/home/d1/shadow/update', payload, { qos: 1 });
  await mqtt.endAsync();
}

describe("a gateway's connection", () => {
  it('goes to another broker as soon as its own drains, and publishes there', async () => {
    const { client, first, second, taken } = await setUp();
    await publishAt(first, 'before');
    await eventually(() => expect(taken).toEqual(['before']));
    // Without a link, the test must publish b2's health at b1 to get it into the broker list.
    const { mqtt: operator } = await connect(first.port);
    const health = {
      kind: 'broker',
      node: 'b2',
      atMs: Date.now(),
      uptimeS: 1,
      rssBytes: 1,
      connections: 0,
      sessions: 0,
      subscriptions: 0,
      retained: 0,
      publishedTotal: 0,
      deliveredTotal: 0,
      refusedTotal: 0,
      droppedTotal: 0,
      queued: 0,
      journalBytes: 0,
      commitP99Ms: 0,
      links: [],
      streams: [],
      bridges: [],
      weight: 1,
      isDraining: false,
      urls: [`mqtt://127.0.0.1:${second.port}`],
    };
    await operator.publishAsync('mesh/v1/home/b2/health', JSON.stringify(health), { qos: 1, retain: true });
    await operator.publishAsync('mesh/v1/home/b1/cmd', '{"id":"1","method":"drain"}', { qos: 1 });
    await eventually(async () => {
      await publishAt(second, 'after');
      expect(taken).toContain('after');
    });
    expect(first.codes()).toContain('BROKER_DRAINING');
    await client.publish('mesh/v1/home/g1/deadletter', '{}', { qos: 1, retain: false });
  });

  it('waits for a restarting broker, and resumes its session there', async () => {
    const { client, first, taken } = await setUp();
    await first.stop();
    await eventually(() => expect(client.isUp).toBe(false));
    await expect(client.publish('mesh/v1/home/g1/deadletter', '{}', { qos: 1, retain: false })).rejects.toMatchObject({
      code: 'UNREACHABLE',
    });
    const again = await startBroker({ id: 'b1', listen: { port: first.port } }, {}, first.dataDir);
    await publishAt(again, 'again');
    await eventually(() => expect(taken).toEqual(['again']));
    await eventually(() => expect(client.isUp).toBe(true));
  });

  it('fails over when its own stays down', async () => {
    const { client, first, second, taken } = await setUp();
    await first.stop();
    await eventually(() => expect(client.isUp).toBe(false));
    await eventually(() => expect(client.isUp).toBe(true));
    await publishAt(second, 'elsewhere');
    await eventually(() => expect(taken).toEqual(['elsewhere']));
  });

  it('changes its shards at run time, and reports when it receives exactly those', async () => {
    const broker = await startBroker({ id: 'b1' });
    const told: (readonly number[])[] = [];
    const topics: string[] = [];
    const client = new MeshClient({
      clock: systemClock,
      random: seededRandom(1),
      log: pino({ level: 'silent' }),
      gatewayId: 'g1',
      filters: [],
      connector: new BrokerConnector({ brokers: [`mqtt://127.0.0.1:${broker.port}`] }),
      password: loginPassword(SITE_KEY, 'gateway', 'g1'),
      shards: [],
      onSubscribed: (shards) => told.push(shards),
      take: async (topic) => {
        if (topic.includes('/home/d1/')) topics.push(topic);
      },
    });
    cleanup(() => client.stop());
    client.start();
    await client.subscribed;
    const shard = shardOf('home', 'd1');
    client.setShards([shard]);
    client.setShards([shard, (shard + 1) % 64]);
    await eventually(() => expect(told.at(-1)).toEqual([shard, (shard + 1) % 64]));
    await publishAt(broker, 'one');
    await eventually(() => expect(topics).toHaveLength(1));
    const { mqtt } = await connect(broker.port);
    await mqtt.publishAsync('mesh/v1/home/d1/availability', 'online', { qos: 1, retain: true });
    await eventually(() => expect(topics).toHaveLength(2));
    // Retained messages are redelivered on request.
    client.setShards([shard], [shard]);
    await eventually(() => expect(topics).toHaveLength(3));
    client.setShards([(shard + 1) % 64]);
    await eventually(() => expect(told.at(-1)).toEqual([(shard + 1) % 64]));
    await publishAt(broker, 'two');
    client.setShards([shard], []);
    await eventually(() => expect(topics.filter((topic) => topic.endsWith('availability'))).toHaveLength(3));
    expect(topics.filter((topic) => topic.endsWith('shadow/update'))).toHaveLength(1);
  });

  it('notifies the publisher when the connection breaks with a message in flight', async () => {
    const { client, first } = await setUp();
    const stopped = first.stop();
    const results = await Promise.allSettled(
      Array.from({ length: 20 }, () => client.publish('mesh/v1/home/g1/deadletter', '{}', { qos: 1, retain: false })),
    );
    await stopped;
    // No publish hangs: each is acknowledged or rejected.
    for (const result of results) if (result.status === 'rejected') expect(result.reason.code).toBe('UNREACHABLE');
  });
});
