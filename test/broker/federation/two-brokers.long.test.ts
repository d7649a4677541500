import { describe, expect, it } from 'vitest';
import { shardOfTopic } from '../../../core/protocol/index.ts';
import { eventually } from '../../support/eventually.ts';
import { FaultProxy } from '../../support/fault-proxy.ts';
import { freePort } from '../../support/free-port.ts';
import { cleanup, connect, startBroker, type TestClient } from '../support/harness.ts';
import { startProcess } from '../support/process.ts';
import { newFolder } from '../support/store.ts';

async function linkParts(): Promise<[a: Record<string, unknown>, b: Record<string, unknown>]> {
  const port = await freePort();
  const host = '127.0.0.1';
  const a = { id: 'a', links: { peers: [{ id: 'b', host, port }] } };
  const b = { id: 'b', links: { listen: { port }, peers: [{ id: 'a', host, port: 1 }] } };
  return [a, b];
}

/** Publishes 0, 1, 2… with ten in flight, across successive connections, and records the acknowledged numbers. */
class Stream {
  readonly acknowledged = new Set<number>();
  readonly #topic: string;
  #next = 0;
  #isStopped = false;

  constructor(topic: string) {
    this.#topic = topic;
  }

  /** Resolves when the connection is gone or stop() was called. */
  async run(client: TestClient): Promise<void> {
    this.#isStopped = false;
    const worker = async (): Promise<void> => {
      while (!this.#isStopped) {
        const number = this.#next++;
        await client.mqtt.publishAsync(this.#topic, String(number), { qos: 1 });
        this.acknowledged.add(number);
      }
    };
    const gone = new Promise<void>((resolve) => client.mqtt.once('close', () => resolve()));
    const workers = Promise.all(Array.from({ length: 10 }, worker)).then(
      () => {},
      () => {},
    );
    await Promise.race([gone, workers]);
  }

  stop(): void {
    this.#isStopped = true;
  }

  async more(count: number): Promise<void> {
    const goal = this.acknowledged.size + count;
    await eventually(() => expect(this.acknowledged.size).toBeGreaterThan(goal));
  }
}

describe('two real brokers', () => {
  it('lose no acknowledged message and keep the order when either is killed mid-stream', async () => {
    const [partsA, partsB] = await linkParts();
    const [folderA, folderB] = [await newFolder(), await newFolder()];
    const kept = { clientId: 'kept', clean: false } as const;
    const topic = 'mesh/v1/home/d1/state';
    let b = await startProcess(folderB, partsB);
    let a = await startProcess(folderA, partsA);
    const first = await connect(b.port, kept);
    await first.mqtt.subscribeAsync('mesh/v1/home/#', { qos: 1 });
    const probe = await connect(a.port);
    await eventually(async () => {
      await probe.mqtt.publishAsync('mesh/v1/home/probe/state', 'p', { qos: 1 });
      expect(first.payloads('mesh/v1/home/probe/state').length).toBeGreaterThan(0);
    });

    const stream = new Stream(topic);
    const publishing = stream.run(await connect(a.port));
    await eventually(() => expect(first.payloads(topic).length).toBeGreaterThan(200));
    await b.end('SIGKILL');
    await stream.more(200);
    b = await startProcess(folderB, partsB);
    const second = await connect(b.port, kept);
    await eventually(() => expect(second.payloads(topic).length).toBeGreaterThan(100));
    await a.end('SIGKILL');
    await publishing;
    a = await startProcess(folderA, partsA);
    const publisher = await connect(a.port);
    const again = stream.run(publisher);
    await stream.more(200);
    stream.stop();
    await again;
    await publisher.mqtt.publishAsync('mesh/v1/home/end/state', 'end', { qos: 1 });
    await eventually(() => expect(second.payloads('mesh/v1/home/end/state')).toEqual(['end']));

    const arrivals = [...new Set([...first.payloads(topic), ...second.payloads(topic)].map(Number))];
    const lost = [...stream.acknowledged].filter((number) => !arrivals.includes(number));
    expect(lost).toEqual([]);
    expect(arrivals).toEqual(arrivals.toSorted((x, y) => x - y));
    // The link creates no duplicates, so an unbroken client connection sees none.
    expect(new Set(second.payloads(topic)).size).toBe(second.payloads(topic).length);
  });

  it('lose nothing when a link falls silent and the sender is killed in the middle of the replay [full]', async () => {
    const [partsA, partsB] = await linkParts();
    const topic = 'mesh/v1/home/d1/state';
    // The replay outpaces the reader. Raise its queue limits, since this test is about the link.
    const b = await startBroker({
      ...partsB,
      limits: { sessionQueueMessagesMax: 10_000_000, sessionQueueBytesMax: 2 ** 31 },
    });
    const proxy = await FaultProxy.open(b.broker.addresses.linkPort as number);
    cleanup(() => proxy.close());
    partsA['links'] = { peers: [{ id: 'b', host: '127.0.0.1', port: proxy.port }] };
    const folderA = await newFolder();
    let a = await startProcess(folderA, partsA);
    const reader = await connect(b.port);
    await reader.mqtt.subscribeAsync(topic, { qos: 1 });
    const stream = new Stream(topic);
    const publishing = stream.run(await connect(a.port));
    await eventually(() => expect(reader.payloads().length).toBeGreaterThan(100));
    proxy.stall();
    await stream.more(4_000);
    // Wait for the link to time out, then restore it with low bandwidth.
    await eventually(() => expect(b.log.some(({ code }) => code === 'LINK_DOWN')).toBe(true));
    const before = reader.payloads().length;
    proxy.mend();
    proxy.impair({ bytesPerSecondMax: 20_000 });
    proxy.reset();
    await eventually(() => expect(reader.payloads().length).toBeGreaterThan(before), undefined, 2);
    await a.end('SIGKILL');
    await publishing;
    const killedAt = reader.payloads().length;
    expect(killedAt, 'the kill came before the end of the replay').toBeLessThan(stream.acknowledged.size);
    proxy.mend();
    a = await startProcess(folderA, partsA);
    const publisher = await connect(a.port);
    await publisher.mqtt.publishAsync(topic, 'end', { qos: 1 });
    await eventually(() => expect(reader.payloads().at(-1)).toBe('end'));
    const arrivals = reader.payloads().slice(0, -1).map(Number);
    const arrived = new Set(arrivals);
    console.log(`killed after ${killedAt} of ${stream.acknowledged.size} acknowledged; ${arrived.size} arrived`);
    expect([...stream.acknowledged].filter((number) => !arrived.has(number))).toEqual([]);
    expect(arrivals).toEqual([...arrived].sort((x, y) => x - y));
  });

  it.each([
    { topic: 'cmnd/pump/POWER', clean: true },
    { topic: 'cmnd/pump/POWER', clean: false },
    { topic: 'mesh/v1/home/pump/state', clean: true },
  ])('leave each subscriber with the newest value after a partition: %o', async ({ topic, clean }) => {
    const [partsA, partsB] = await linkParts();
    const b = await startBroker(partsB);
    const proxy = await FaultProxy.open(b.broker.addresses.linkPort as number);
    cleanup(() => proxy.close());
    const a = await startBroker({ ...partsA, links: { peers: [{ id: 'b', host: '127.0.0.1', port: proxy.port }] } });
    await eventually(() => expect([a.broker.reachable(), b.broker.reachable()]).toEqual([['b'], ['a']]));
    const [atA, atB] = await Promise.all([a, b].map(({ port }, at) => connect(port, { clientId: `c${at}`, clean })));
    const publish = (client: TestClient, payload: string) => client.mqtt.publishAsync(topic, payload, { qos: 1 });
    for (const { mqtt } of [atA, atB]) await mqtt.subscribeAsync(topic, { qos: 1 });
    for (const [count, client] of [atA, atB].entries()) {
      await publish(client, 'linked');
      await eventually(() => expect([atA, atB].map((each) => each.payloads().length)).toEqual([count + 1, count + 1]));
    }

    proxy.cut();
    await eventually(() => expect([...a.broker.reachable(), ...b.broker.reachable()]).toEqual([]));
    await publish(atA, 'ON');
    const sentMs = Date.now();
    await eventually(() => expect(Date.now()).toBeGreaterThan(sentMs));
    await publish(atB, 'OFF');
    proxy.mend();
    await eventually(() => expect(atB.payloads().slice(2)).toEqual(['OFF', 'ON', 'OFF']));
    await eventually(() => expect(atA.payloads().slice(2)).toEqual(['ON', 'OFF']));
    await publish(atB, 'end');
    await eventually(() => expect(atA.payloads().slice(2)).toEqual(['ON', 'OFF', 'end']));
  });

  it('serve a shard at one broker with what devices publish at the other, and replicate a retained deletion', async () => {
    const [partsA, partsB] = await linkParts();
    const b = await startBroker(partsB);
    const a = await startBroker(partsA);
    const gateway = await connect(b.port);
    const device = await connect(a.port);
    const topics = Array.from({ length: 30 }, (_, i) => `mesh/v1/home/dev-${i}/state`);
    const shard = shardOfTopic(topics[3] as string) as number;
    const space = `$shard/${shard}/`;
    await gateway.mqtt.subscribeAsync(`${space}mesh/v1/#`, { qos: 1 });
    await eventually(async () => {
      await device.mqtt.publishAsync(topics[3] as string, 'probe', { qos: 1 });
      expect(gateway.received.length).toBeGreaterThan(0);
    });
    for (const topic of topics) await device.mqtt.publishAsync(topic, 'reading', { qos: 1 });
    const wanted = topics.filter((topic) => shardOfTopic(topic) === shard).map((topic) => space + topic);
    await eventually(() => {
      const readings = gateway.received.filter(({ payload }) => payload === 'reading');
      expect(readings.map(({ topic }) => topic)).toEqual(wanted);
    });

    await device.mqtt.publishAsync('mesh/v1/home/d9/meta', 'here', { qos: 1, retain: true });
    const late = await connect(b.port);
    await eventually(async () => {
      await late.mqtt.subscribeAsync('mesh/v1/home/d9/meta', { qos: 1 });
      expect(late.received.some(({ retain, payload }) => retain && payload === 'here')).toBe(true);
    });
    await device.mqtt.publishAsync('mesh/v1/home/d9/meta', '', { qos: 1, retain: true });
    await eventually(() => expect(late.payloads().at(-1)).toBe(''));
    const later = await connect(b.port);
    await later.mqtt.subscribeAsync(['mesh/v1/home/d9/meta'], { qos: 1 });
    await later.mqtt.publishAsync('mesh/v1/home/d9/meta', 'only this', { qos: 1 });
    await eventually(() => expect(later.payloads()).toEqual(['only this']));
  });
});
