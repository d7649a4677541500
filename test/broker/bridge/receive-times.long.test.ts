import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { eraFile } from '../../../broker/clock-eras/index.ts';
import { type Clock, HOUR_MS, StepLog, systemClock, VirtualClock } from '../../../core/base/time/index.ts';
import { FIRST_RECEIVED } from '../../../core/protocol/index.ts';
import { eventually } from '../../support/eventually.ts';
import { FaultProxy } from '../../support/fault-proxy.ts';
import { freePort, freePorts } from '../../support/free-port.ts';
import { Consumer, stateTopic } from '../feed/consumer.ts';
import { connect, OPERATOR, startBroker, type TestBroker } from '../support/harness.ts';

/** A wall clock that moves only when told to, so that times compare exactly. */
function skippingClock() {
  // Start far from the real time. Otherwise, on a machine that runs NTP, the broker would trust this fake clock as synchronized.
  let nowMs = Date.now() + 1_000 * HOUR_MS;
  /** A broker's dependencies, with a clock that is ahead by `aheadMs` until `correct` is called. */
  const ahead = (aheadMs: number) => {
    let errorMs = aheadMs;
    const clock: Clock = {
      wallMs: () => nowMs + errorMs,
      monotonicMs: () => systemClock.monotonicMs(),
      setTimer: (...args) => systemClock.setTimer(...args),
    };
    const timeTrust = new StepLog(clock.monotonicMs, () => 'unsynchronized');
    const correct = () => {
      errorMs = 0;
      timeTrust.record({ byMs: -aheadMs, toMs: nowMs, cause: 'correction' });
    };
    return { clock, timeTrust, correct };
  };
  const skip = (ms: number) => (nowMs += ms);
  return { deps: ahead(0), ahead, skip, skipHour: () => skip(HOUR_MS), startMs: nowMs };
}

const bridgeTo = (port: number, direction: string, more = {}) => ({
  bridges: [
    {
      id: 'x',
      url: `mqtt://127.0.0.1:${port}`,
      ...OPERATOR,
      routes: [{ direction, filter: stateTopic('1') }],
      ...more,
    },
  ],
});
const isUp = ({ broker }: TestBroker) => eventually(() => expect(broker.bridges()[0]?.state).toBe('up'));

/** Publishes a QoS 1, a QoS 2 and a retained reading, an hour apart, to cover the broker's code paths. Returns their receive times. */
async function publishBacklog({ port, broker }: TestBroker, skipHour: () => unknown): Promise<number[]> {
  const { mqtt } = await connect(port);
  for (const options of [{ qos: 1 }, { qos: 2 }, { qos: 1, retain: true }] as const) {
    await mqtt.publishAsync(stateTopic(1), JSON.stringify(options), options);
    await skipHour();
  }
  const { messages } = await (await Consumer.at(port)).drain(broker.addresses.id);
  return messages.map(({ receivedMs }) => receivedMs);
}

async function expectTimes(south: TestBroker, times: number[]): Promise<void> {
  expect(times).not.toEqual([]);
  const consumer = await Consumer.at(south.port);
  await eventually(async () => {
    const { messages } = await consumer.drain(south.broker.addresses.id);
    expect(messages.map(({ properties, receivedMs }) => FIRST_RECEIVED.timeOf(properties, receivedMs))).toEqual(times);
  });
}

/** A site whose first node has a bridge to `port`, where nothing listens yet. */
async function twoNodes(north: { clock: Clock }) {
  const [port, ...links] = await freePorts(3);
  const node = (at: number) => ({
    id: `n${at}`,
    links: { listen: { port: links[at] }, peers: [{ id: `n${1 - at}`, host: '127.0.0.1', port: links[1 - at] }] },
  });
  const parts = { ...node(0), ...bridgeTo(port!, 'out') };
  const [bridging, other] = [await startBroker(parts, north), await startBroker(node(1), north)];
  await eventually(() => expect(other.broker.reachable()).toEqual(['n0']));
  // `bridging` sends a SUBACK only once `other` knows its subscriptions, so subscribing here waits until `other` knows the bridge's too.
  const watcher = await connect(bridging.port);
  await watcher.mqtt.subscribeAsync(stateTopic('1'), { qos: 1 });
  return { port, node, parts, bridging, other, watcher };
}

it("an outgoing bridge sends its backlog's receive times, also after a restart", async () => {
  const { deps, skipHour } = skippingClock();
  const port = await freePort();
  const north = await startBroker(bridgeTo(port, 'out'), deps);
  const times = await publishBacklog(north, skipHour);
  await north.stop();
  const south = await startBroker({ id: 'south', listen: { port } }, deps);
  await startBroker(bridgeTo(port, 'out'), deps, north.dataDir);
  await expectTimes(south, times);
});

it('an incoming bridge gets the receive times, and an ordinary client gets no added property', async () => {
  const { deps, skipHour } = skippingClock();
  const north = await startBroker({}, deps);
  const parts = { id: 'south', ...bridgeTo(north.port, 'in') };
  const before = await startBroker(parts, deps);
  await isUp(before);
  const plain = {
    clientId: 'plain',
    clean: false,
    protocolVersion: 5,
    properties: { sessionExpiryInterval: 86_400 },
  } as const;
  const { mqtt } = await connect(north.port, plain);
  await mqtt.subscribeAsync(stateTopic(1), { qos: 1 });
  await Promise.all([mqtt.endAsync(), before.stop()]);
  const times = await publishBacklog(north, skipHour);
  await expectTimes(await startBroker(parts, deps, before.dataDir), times);
  const seen: unknown[] = [];
  mqtt.on('message', (_topic, _payload, { properties }) => seen.push(properties?.userProperties)).reconnect();
  await eventually(() => expect(seen).toEqual([undefined, undefined, undefined]));
  await mqtt.endAsync();
});

it.each(
  ['the bridge', "the bridge's node"].flatMap((down) => [0, 2 * HOUR_MS].map((aheadMs) => [down, aheadMs] as const)),
)(
  "another node's readings keep their times while %s is down and the clock is set back by %i ms",
  async (down, aheadMs) => {
    const { deps, ahead, skipHour } = skippingClock();
    const north = ahead(aheadMs);
    const { port, parts, bridging, other, watcher } = await twoNodes(north);
    if (down !== 'the bridge') await bridging.stop();
    let sent = 0;
    const times = await publishBacklog(other, async () => {
      sent += 1;
      if (down === 'the bridge') await eventually(() => expect(watcher.received).toHaveLength(sent));
      if (sent === 2) north.correct();
      skipHour();
    });
    await bridging.stop();
    const south = await startBroker({ id: 'south', listen: { port } }, deps);
    await startBroker(parts, north, bridging.dataDir);
    await expectTimes(
      south,
      times.map((ms, at) => (at < 2 ? ms - aheadMs : ms)),
    );
  },
);

it('readings from before and after a backward clock step keep their true times', async () => {
  const { deps, ahead, skipHour, startMs } = skippingClock();
  const [port, wrong] = [await freePort(), ahead(3 * HOUR_MS)];
  const north = await startBroker(bridgeTo(port, 'out'), wrong);
  const before = await publishBacklog(north, skipHour);
  wrong.correct();
  expect(await publishBacklog(north, skipHour)).toEqual([...before, ...before]);
  const south = await startBroker({ id: 'south', listen: { port } }, deps);
  await expectTimes(
    south,
    [0, 1, 2, 3, 4, 5].map((hours) => startMs + hours * HOUR_MS),
  );
});

it.each([-10_000, 10_000])(
  "a backlog follows the live readings when the sender's clock is off by %i ms",
  async (aheadMs) => {
    const { deps, ahead, skip, skipHour, startMs } = skippingClock();
    const parts = { id: 'south', listen: { port: await freePort() } };
    const south = await startBroker(parts, deps);
    const north = await startBroker(bridgeTo(south.port, 'out'), ahead(aheadMs));
    const { mqtt } = await connect(north.port);
    await mqtt.publishAsync(stateTopic(1), 'open', { qos: 1 });
    await eventually(() => expect(north.broker.bridges()[0]).toMatchObject({ sent: 1 }));
    await south.stop();
    skip(2_000);
    await mqtt.publishAsync(stateTopic(1), 'closed', { qos: 1 });
    skipHour();
    await expectTimes(await startBroker(parts, deps, south.dataDir), [startMs, startMs + 2_000]);
  },
);

it.each(['out', 'in'])('a reading that waited follows one that stalled in transit (%s)', async (direction) => {
  const { deps, skip, startMs } = skippingClock();
  const oneAtATime = { inflightMessagesMax: 1 };
  const remote = await startBroker({ id: 'remote', limits: oneAtATime }, deps);
  const network = new VirtualClock(0);
  const proxy = await FaultProxy.open(remote.port, { clock: network });
  onTestFinished(() => proxy.close());
  const local = await startBroker(bridgeTo(proxy.port, direction, oneAtATime), deps);
  const [north, south] = direction === 'out' ? [local, remote] : [remote, local];
  const { mqtt } = await connect(north.port);
  await isUp(local);
  // Retained, so that it arrives even if the bridge has not subscribed yet.
  await mqtt.publishAsync(stateTopic(1), 'closed', { qos: 0, retain: true });
  await expectTimes(south, [startMs]);
  proxy.impair({ delayMs: 1 });
  for (const payload of ['open', 'closed']) {
    skip(3_000);
    await mqtt.publishAsync(stateTopic(1), payload, { qos: 1 });
  }
  skip(30_000);
  // Let "open" arrive while its PUBACK stays delayed, so that "closed" is sent later.
  proxy.impair({ delayMs: 0 }, direction === 'out' ? 'toTarget' : 'fromTarget');
  network.advance(1);
  await expectTimes(south, [startMs, startMs + 36_000]);
  skip(500);
  proxy.mend();
  network.advance(1);
  await expectTimes(south, [startMs, startMs + 36_000, startMs + 36_001]);
});

it('a backlog keeps its times along a chain of three sites with different clocks', async () => {
  const { deps, ahead, skipHour, startMs } = skippingClock();
  const [second, third] = await freePorts(2);
  await publishBacklog(await startBroker(bridgeTo(second!, 'out'), ahead(-HOUR_MS)), skipHour);
  const middle = await startBroker(
    { id: 'middle', listen: { port: second }, ...bridgeTo(third!, 'out') },
    ahead(7_000),
  );
  const times = [0, 1, 2].map((hours) => startMs + hours * HOUR_MS);
  await expectTimes(
    middle,
    times.map((ms) => ms + 7_000),
  );
  skipHour();
  await expectTimes(await startBroker({ id: 'south', listen: { port: third } }, deps), times);
});

it.each([true, false])(
  'times that NTP confirmed survive a power cut and a link (clock set again: %s)',
  async (isSet) => {
    const { deps, ahead, skipHour } = skippingClock();
    const { port, node, parts, bridging, other } = await twoNodes(deps);
    await bridging.stop();
    const times = await publishBacklog(other, skipHour);
    await other.stop();
    const file = eraFile(other.dataDir, pino({ enabled: false }));
    await file.write(file.read().map((era) => ({ ...era, isConfirmed: true })));
    skipHour();
    const behind = ahead(-HOUR_MS);
    const { broker } = await startBroker(parts, behind, bridging.dataDir);
    await startBroker(node(1), behind, other.dataDir);
    await eventually(() => expect(broker.bridges()[0]?.queued).toBe(3));
    if (isSet) behind.correct();
    const south = await startBroker({ id: 'south', listen: { port } }, deps);
    await expectTimes(south, times);
  },
);
