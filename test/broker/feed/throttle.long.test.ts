import { generate } from 'mqtt-packet';
import { describe, expect, it } from 'vitest';
import { findingsOf } from '../../../cli/offline/status/findings.ts';
import { delay, systemClock, VirtualClock } from '../../../core/base/time/index.ts';
import { type BrokerHealth, brokerHealthSchema, type FeedMessage } from '../../../core/protocol/index.ts';
import { eventually } from '../../support/eventually.ts';
import { connect, startBroker, startChain, type TestClient } from '../support/harness.ts';
import { Consumer, stateTopic } from './consumer.ts';

const FLOOD = 6_000;
const PAYLOAD_BYTES = 500;
/** Limit on flood messages ahead of another client's: the intake window holds 800, and the slow path reads a few chunks ahead. */
const AHEAD_MAX = 2_000;

interface Kind {
  qos: 0 | 1;
  protocolVersion: 4 | 5;
  retain?: boolean;
}

/** Writes straight to the socket, bypassing MQTT.js, so that it never waits for a PUBACK. */
function flood({ mqtt }: TestClient, { qos, protocolVersion, retain = false }: Kind): void {
  const packets = Array.from({ length: FLOOD }, (_, at) => {
    const packet = { topic: stateTopic(1), payload: String(at).padEnd(PAYLOAD_BYTES), messageId: at + 1 };
    return generate({ cmd: 'publish', qos, retain, dup: false, ...packet }, { protocolVersion });
  });
  mqtt.stream.write(Buffer.concat(packets));
}

/** Fetches once, so that the broker sees a gateway. Returns a function that fetches the next batch. */
async function gatewayAt(port: number): Promise<() => Promise<FeedMessage[]>> {
  const consumer = await Consumer.at(port);
  const { epoch, shards } = await consumer.state();
  const offsets = shards.map(({ offset }) => offset);
  const fetch = async (): Promise<FeedMessage[]> => {
    const from = [...offsets.entries()];
    const batch = await consumer.ask('batch', { type: 'fetch', origin: 'b1', epoch, from, waitMs: 0 });
    for (const { shard, next } of batch.advances) offsets[shard] = next;
    return [...batch.messages];
  };
  await fetch();
  return fetch;
}

/** Publishes in the flooder's shard once the flood has begun, and returns all payloads in feed order. */
async function feedAroundVictim(port: number, fetch: () => Promise<FeedMessage[]>, start: () => void) {
  const victim = await connect(port);
  await victim.mqtt.subscribeAsync(stateTopic(1));
  start();
  await eventually(() => expect(victim.received.length).toBeGreaterThan(500));
  // Enough round trips for the broker to read an unthrottled flood completely.
  for (let trip = 0; trip < 100; trip++) await victim.mqtt.publishAsync('other', '', { qos: 1 });
  await victim.mqtt.publishAsync(stateTopic(1), 'victim', { qos: 1 });
  const payloads: string[] = [];
  while (payloads.length <= FLOOD) {
    payloads.push(...(await fetch()).map(({ payload }) => payload.toString().trim()));
    await victim.mqtt.publishAsync('other', '', { qos: 1 });
  }
  return payloads;
}

const NUMBERS = Array.from({ length: FLOOD }, (_, at) => String(at));

describe('a flooding client', () => {
  // The broker's clock is frozen, so the gateway never counts as down, however slow the test is.
  it.each<Kind>([
    { qos: 0, protocolVersion: 4 },
    { qos: 1, protocolVersion: 4 },
    { qos: 0, protocolVersion: 5 },
    { qos: 1, protocolVersion: 5 },
    { qos: 1, protocolVersion: 4, retain: true },
  ])('is overtaken by another of its account and shard, and loses nothing: %o', async (kind) => {
    const { port } = await startBroker({}, { clock: new VirtualClock() });
    const fetch = await gatewayAt(port);
    const flooder = await connect(port, { protocolVersion: kind.protocolVersion });
    const payloads = await feedAroundVictim(port, fetch, () => flood(flooder, kind));
    expect(payloads.indexOf('victim')).toBeLessThan(AHEAD_MAX);
    expect(payloads.filter((payload) => payload !== 'victim')).toEqual(NUMBERS);
  });

  it('loses nothing when it closes its socket while it is paused', async () => {
    const { port } = await startBroker({}, { clock: new VirtualClock() });
    const fetch = await gatewayAt(port);
    const flooder = await connect(port);
    const payloads = await feedAroundVictim(port, fetch, () => {
      flood(flooder, { qos: 0, protocolVersion: 4 });
      flooder.mqtt.stream.end();
    });
    expect(payloads.filter((payload) => payload !== 'victim')).toEqual(NUMBERS);
  });

  it('is throttled for a gateway behind a link', async () => {
    const [origin, other] = await startChain(2);
    const fetch = await gatewayAt(other!.port);
    const flooder = await connect(origin!.port);
    const health = await healthAt(origin!.port);
    for (let round = 0; round < 4; round++) flood(flooder, { qos: 0, protocolVersion: 4 });
    await eventually(
      async () => {
        await fetch();
        expect(health().intake?.throttled).toMatchObject([{ device: 'd1' }]);
      },
      60_000,
      250,
    );
  });

  it('outlives its keep-alive while it is paused, and is reported with an old backlog', async () => {
    const clock = new VirtualClock();
    const { port } = await startBroker({}, { clock });
    const fetch = await gatewayAt(port);
    const health = await healthAt(port);
    const flooder = await connect(port, { keepalive: 2 });
    // The client's keep-alive timeout runs on real time, so disable it and count PINGRESPs instead.
    flooder.mqtt.keepaliveManager.destroy();
    let pingresps = 0;
    flooder.mqtt.on('packetreceive', ({ cmd }) => cmd === 'pingresp' && pingresps++);

    // This large message throttles the client for several seconds.
    flooder.mqtt.publish(stateTopic(1), Buffer.alloc(1_000_000));
    flood(flooder, { qos: 1, protocolVersion: 4 });
    for (let tick = 0; tick < 17; tick++) {
      await delay(systemClock, 200);
      clock.advance(250);
    }
    expect(flooder.mqtt.connected).toBe(true);
    await eventually(() => expect(pingresps).toBeGreaterThan(0));
    const findings = (): string[] => {
      clock.advance(1_000);
      return findingsOf({ brokers: [{ id: 'b1', up: true, ...health() }], gateways: [] });
    };
    await eventually(() => {
      expect(findings()).toEqual([expect.stringMatching(/FEED_BACKLOG.*6 001 messages.*device is d1/)]);
    });
    for (let fetched = 0; fetched <= FLOOD;) fetched += (await fetch()).length;
    await eventually(() => expect(findings()).toEqual([]));
  });
});

async function healthAt(port: number): Promise<() => BrokerHealth> {
  const client = await connect(port);
  await client.mqtt.subscribeAsync('mesh/v1/home/b1/health');
  await eventually(() => expect(client.received).not.toHaveLength(0));
  return () => brokerHealthSchema.parse(JSON.parse(client.payloads().at(-1) as string));
}
