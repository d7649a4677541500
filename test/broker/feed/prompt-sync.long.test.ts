import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { PromptSync } from '../../../broker/feed/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { systemClock, VirtualClock } from '../../../core/base/time/index.ts';
import { openLog } from '../../../core/base/wal/index.ts';
import { AWAITED_PER_SECOND, shardOf } from '../../../core/protocol/index.ts';
import { eventually } from '../../support/eventually.ts';
import { cleanup, credentials, OPERATOR, startBroker } from '../support/harness.ts';
import { PacketClient, publishPacket } from '../support/packet-client.ts';
import { Consumer, stateTopic } from './consumer.ts';

const [HALL, ROOM] = [stateTopic(0), stateTopic(1)];
const SHARD = shardOf('home', 'd0');
const STREAM = '$readings/home/d0';
const LOGIN = credentials('gateway', 'g1');
const GATEWAY = { ...LOGIN, password: Buffer.from(LOGIN.password) };

/** A broker whose waits for a shared sync end only when the test advances `clock`. `disk` holds or fails its journal's writes. */
async function node(parts = {}) {
  const clock = new VirtualClock();
  const disk = { synced: Promise.resolve(), appends: 0, refuses: '', refused: 0 };
  const broker = await startBroker(
    { hotPath: true, ...parts },
    {
      clock: {
        monotonicMs: () => clock.monotonicMs(),
        wallMs: () => clock.wallMs(),
        setTimer: (delayMs, callback) => (delayMs < 10 ? systemClock : clock).setTimer(delayMs, callback),
      },
      async openJournal(options) {
        const log = await openLog(options, { clock: systemClock });
        const append = log.append.bind(log);
        log.append = (record) => {
          disk.appends++;
          if (disk.refuses && Buffer.from(record).includes(disk.refuses)) {
            disk.refused++;
            return Promise.reject(new LatticeError('DISK_FULL', 'The disk is full.'));
          }
          return disk.synced.then(() => append(record));
        };
        return log;
      },
    },
  );
  // Closing a link can wait for a timer.
  cleanup(() => {
    const ticking = setInterval(() => clock.advance(100), 5);
    return broker.stop().finally(() => clearInterval(ticking));
  });
  const open = (more = {}) => PacketClient.open(broker.port, more);
  /** A sensor whose next reading would wait for the whole interval. */
  const pacedSensor = async () => {
    const [sensor, other] = [await open(), await open()];
    await sensor.publish('warm/up', '');
    clock.advance(400);
    await other.publish(ROOM, 'starts the interval');
    return sensor;
  };
  const hold = () => {
    const held = Promise.withResolvers<void>();
    disk.synced = held.promise;
    cleanup(() => held.resolve());
    return held;
  };
  return { ...broker, clock, disk, open, pacedSensor, hold };
}

async function pair(farParts = {}, farLink = {}) {
  const links = (id: string, port: number, more = {}) => ({
    listen: { port: 0 },
    peers: [{ id, host: '127.0.0.1', port, ...more }],
  });
  const far = await node({ id: 'b2', links: links('b1', 1, farLink), ...farParts });
  const near = await node({ id: 'b1', links: links('b2', far.broker.addresses.linkPort as number) });
  await eventually(() => expect([near.broker.reachable(), far.broker.reachable()]).toEqual([['b2'], ['b1']]));
  // Writes the health reports that wait for another write.
  const reader = await (await far.open()).subscribe('linked');
  await (await near.open()).publish('linked', 'yes');
  await reader.message();
  return { near, far };
}

/** Starts a gateway's pause, and returns the payloads that end it. */
async function pause(port: number, shards: object) {
  const gateway = await Consumer.at(port);
  const { epoch, shards: all } = await gateway.state();
  const from = all.map(({ shard, received }): [number, number] => [shard, received]);
  const request = { type: 'fetch', origin: 'b1', epoch, from, waitMs: 5_000, isPause: true, ...shards } as const;
  const payloads = gateway.ask('batch', request).then(({ messages }) => [...messages].map((each) => `${each.payload}`));
  await gateway.state();
  return { payloads };
}

/** Publishes a reading, and checks that it is not synced. */
async function expectWaiting(sensor: PacketClient, topic: string, parts = {}) {
  await sensor.send(publishPacket(topic, 'waits', parts)).expectIdle();
  await sensor.expectIdle();
}

it('keeps to its budget, and delays no request by more than one token', async () => {
  const [clock, random] = [new VirtualClock(), seededRandom(1)];
  let [writes, sinceMs, worstMs] = [0, Infinity, 0];
  const write = () => {
    writes++;
    worstMs = Math.max(worstMs, clock.monotonicMs() - sinceMs);
    sinceMs = Infinity;
  };
  const sync = new PromptSync(clock, write, () => false);
  while (clock.monotonicMs() < 10_000) {
    sinceMs = Math.min(sinceMs, clock.monotonicMs());
    sync.request();
    await setImmediate();
    clock.advance(random.below(10));
  }
  expect(writes).toBeGreaterThanOrEqual(10 * AWAITED_PER_SECOND);
  expect(writes).toBeLessThanOrEqual(10.5 * AWAITED_PER_SECOND + 1);
  expect(worstMs).toBeLessThanOrEqual(Math.ceil(1_000 / AWAITED_PER_SECOND));
});

describe('a reading that a gateway waits for', () => {
  it.each([{}, { retain: true }, { qos: 0 }, { qos: 0, retain: true }])(
    'ends the pause at once, and brings the others along: %j',
    async (kind) => {
      const { port, pacedSensor } = await node();
      const sensor = await pacedSensor();
      const { payloads } = await pause(port, { awaited: [SHARD] });
      await expectWaiting(sensor, ROOM, kind);
      sensor.send(publishPacket(HALL, 'motion', { ...kind, messageId: 2 }));
      expect(await payloads).toEqual(['waits', 'motion']);
    },
  );

  it('is the only kind that ends the pause', async () => {
    const { port, open } = await node();
    const { payloads } = await pause(port, { awaited: [SHARD] });
    for (const topic of [ROOM, ROOM, HALL]) await (await open()).publish(topic, topic);
    expect(await payloads).toEqual([ROOM, ROOM, HALL]);
  });

  it('is acknowledged only after its sync', async () => {
    const { port, pacedSensor, hold, disk } = await node();
    const sensor = await pacedSensor();
    await pause(port, { awaited: [SHARD] });
    const [held, before] = [hold(), disk.appends];
    await expectWaiting(sensor, HALL);
    expect(disk.appends).toBe(before + 1);
    held.resolve();
    await sensor.next('puback');
  });

  it.each([
    [1, { urgent: [SHARD] }, 500],
    [0, { urgent: [SHARD] }, 100],
    [0, {}, 1_000],
  ])('waits as usual with low wear: QoS %i, %j', async (qos, urgent, waitMs) => {
    const { port, open, clock, disk } = await node({ wear: 'low' });
    const sensor = await open();
    await sensor.publish('warm/up', '');
    const { payloads } = await pause(port, { awaited: [SHARD], ...urgent });
    clock.advance(400);
    const before = disk.appends;
    await expectWaiting(sensor, HALL, { qos });
    clock.advance(waitMs - 1);
    expect(disk.appends).toBe(before);
    clock.advance(1);
    expect(await payloads).toEqual(['waits']);
  });
});

it("ends a gateway's fetch when a client subscribes to the stream", async () => {
  const { port, open } = await node();
  const { payloads } = await pause(port, {});
  await (await open()).subscribe(STREAM);
  expect(await payloads).toEqual([]);
});

it('syncs at once for a shared subscription, but not while its members are offline', async () => {
  const { open, pacedSensor } = await node();
  const session = { clientId: 'logger', clean: false, properties: { sessionExpiryInterval: 60 } };
  const member = await (await open(session)).subscribe(`$share/log/${HALL}`);
  await (await pacedSensor()).publish(HALL, 'motion');
  expect((await member.message()).payload).toBe('motion');
  await member.disconnect();
  await expectWaiting(await pacedSensor(), HALL);
});

it('syncs at once for a bridge, but not while it is down', async () => {
  const remote = await startBroker({ id: 'cloud' });
  const bridge = { id: 'x', url: `mqtt://127.0.0.1:${remote.port}`, routes: [{ direction: 'out', filter: HALL }] };
  const { broker, pacedSensor } = await node({ bridges: [{ ...bridge, ...OPERATOR }] });
  const reader = await (await PacketClient.open(remote.port)).subscribe(HALL);
  await eventually(() => expect(broker.bridges()[0]?.state).toBe('up'));
  await (await pacedSensor()).publish(HALL, 'motion');
  expect((await reader.message()).payload).toBe('motion');
  await remote.stop();
  await eventually(() => expect(broker.bridges()[0]?.state).not.toBe('up'));
  await expectWaiting(await pacedSensor(), HALL);
});

describe('the readings stream', () => {
  async function streaming() {
    const site = await node();
    const gateway = await site.open(GATEWAY);
    const reader = await (await site.open()).subscribe(STREAM);
    site.clock.advance(400);
    const send = (...ids: number[]) =>
      gateway.send(...ids.map((messageId) => publishPacket(STREAM, `${messageId}`, { messageId }))).expectIdle();
    const expectRead = async (...ids: number[]) => {
      for (const id of ids) expect((await reader.message()).payload).toBe(`${id}`);
      await reader.expectIdle();
    };
    const expectAcked = async (...ids: number[]) => {
      for (const messageId of ids) expect(await gateway.next('puback')).toMatchObject({ messageId });
    };
    return { ...site, gateway, send, expectRead, expectAcked };
  }

  it('is delivered before its sync, once and in order', async () => {
    const { hold, clock, send, expectRead, expectAcked } = await streaming();
    const held = hold();
    await send(1, 2, 3);
    await expectRead(1, 2, 3);
    held.resolve();
    await expectAcked(1, 2, 3);
    for (const id of [4, 5]) await send(id).then(() => expectRead(id));
    clock.advance(250);
    await expectAcked(4, 5);
    await expectRead();
  });

  it('is synced at once and stays in order in a backlog', async () => {
    const { send, expectRead, expectAcked, hold } = await streaming();
    const [ids, held] = [Array.from({ length: 40 }, (_, at) => at + 1), hold()];
    await send(...ids);
    held.resolve();
    await expectAcked(...ids);
    await expectRead(...ids);
  });

  it("does not take the gateway's QoS 0 messages into the journal", async () => {
    const { gateway, send, open, disk, clock, expectAcked, pacedSensor } = await streaming();
    const topic = 'mesh/v1/home/d0/decoded';
    const reader = await (await open()).subscribe(topic);
    await pacedSensor();
    await send(1);
    disk.refuses = 'volatile';
    gateway.send(publishPacket(topic, 'volatile', { qos: 0 }));
    await reader.message();
    clock.advance(250);
    await expectAcked(1);
    expect(disk.refused).toBe(0);
  });
});

describe('a subscriber on another broker', () => {
  it('gets a reading after one sync, once, and makes no other reading urgent', async () => {
    const { near, far } = await pair();
    const reader = await (await far.open()).subscribe(HALL);
    const sensor = await near.pacedSensor();
    await expectWaiting(sensor, ROOM);
    const held = far.hold();
    sensor.send(publishPacket(HALL, 'motion', { messageId: 2 }));
    expect(await reader.message()).toMatchObject({ payload: 'motion', qos: 1 });
    held.resolve();
    await (await near.open()).publish(HALL, 'last', { retain: true });
    expect((await reader.message()).payload).toBe('last');
  });

  it('gets none ahead of an earlier message that is still syncing', async () => {
    const { near, far } = await pair();
    const reader = await (await far.open()).subscribe(HALL);
    const [held, before] = [far.hold(), far.disk.appends];
    for (const [count, retain] of [true, false].entries()) {
      await (await near.open()).publish(HALL, `${count}`, { retain });
      await eventually(() => expect(far.disk.appends).toBeGreaterThan(before + count));
    }
    await reader.expectIdle();
    held.resolve();
    expect([(await reader.message()).payload, (await reader.message()).payload]).toEqual(['0', '1']);
  });

  it('gets a reading at most twice while its broker fails some writes', async () => {
    const { near, far } = await pair();
    const reader = await (await far.open()).subscribe(HALL);
    const writer = await far.open();
    far.disk.refuses = 'motion';
    await (await near.open()).publish(HALL, 'motion');
    await reader.message();
    const retry = (check: () => unknown) =>
      eventually(async () => {
        await writer.publish('a/write/that/succeeds', '');
        for (const { clock } of [near, far]) clock.advance(500);
        return check();
      });
    await retry(() => expect(far.disk.refused).toBeGreaterThan(2));
    await reader.expectIdle();
    far.disk.refuses = '';
    await (await near.open()).publish(HALL, 'last', { retain: true });
    const payloads = [];
    void (async () => payloads.push((await reader.message()).payload, (await reader.message()).payload))();
    await retry(() => expect(payloads).toEqual(['motion', 'last']));
  });

  it('gets the stream before either sync, and a persistent session after both, once', async () => {
    const { near, far } = await pair();
    const kept = await (await far.open({ clientId: 'c', clean: false, protocolVersion: 4 })).subscribe(STREAM);
    const [reader, gateway] = [await (await far.open()).subscribe(STREAM), await near.open(GATEWAY)];
    const held = [near.hold(), far.hold()];
    gateway.send(publishPacket(STREAM, 'motion'));
    expect(await reader.message()).toMatchObject({ payload: 'motion', qos: 1 });
    await kept.expectIdle();
    for (const each of held) each.resolve();
    expect((await kept.message()).payload).toBe('motion');
    await reader.expectIdle();
  });

  it.each([
    ['equal messages', ['on', 'on', 'off'], [], ['on', 'on', 'off']],
    ['a retry of an unwritten message', ['new'], ['new'], ['new']],
    ['a replay of earlier messages', ['new'], ['old', 'new'], ['new', 'old', 'new']],
  ])('ends on the newest value after a preview and %s', async (_, previewed, again, expected) => {
    const { near, far } = await pair();
    const reader = await (await far.open()).subscribe(STREAM);
    const send = async (payloads: string[]) =>
      (await near.open(GATEWAY)).send(
        ...payloads.map((each, at) => publishPacket(STREAM, each, { messageId: at + 1 })),
      );
    const held = near.hold();
    await send(previewed);
    const got = [];
    while (got.length < previewed.length) got.push((await reader.message()).payload);
    if (again.length > 0) held.reject(new LatticeError('DISK_FULL', 'The disk is full.'));
    else held.resolve();
    near.disk.synced = Promise.resolve();
    await send([...again, 'end']);
    while (got.at(-1) !== 'end') got.push((await reader.message()).payload);
    expect(got).toEqual([...expected, 'end']);
  });

  it('gets no preview of the stream over a link with filters', async () => {
    const { near, far } = await pair({}, { imports: ['linked', ROOM] });
    const [reader, gateway] = [await (await far.open()).subscribe(STREAM), await near.open(GATEWAY)];
    await reader.subscribe(ROOM);
    await gateway.publish(STREAM, 'filtered');
    await (await near.open()).publish(ROOM, 'allowed');
    expect((await reader.message()).payload).toBe('allowed');
  });

  it.each([1, 2, 3])('gets each message once and in order, however the syncs interleave (seed %i)', async (seed) => {
    const [{ near, far }, random] = [await pair(), seededRandom(seed)];
    const reader = await (await (await far.open()).subscribe(STREAM)).subscribe(HALL);
    const publishers = { [STREAM]: await near.open(GATEWAY), [HALL]: await near.open() };
    const sent: Record<string, string[]> = { [STREAM]: [], [HALL]: [] };
    const held = new Map<typeof near, PromiseWithResolvers<void>>();
    for (let messageId = 1; messageId <= 200; messageId++) {
      const site = random.below(2) === 0 ? near : far;
      if (random.below(3) === 0) {
        held.get(site)?.resolve();
        if (!held.delete(site) && random.below(2) === 0) held.set(site, site.hold());
      }
      const topic = random.below(4) === 0 ? HALL : STREAM;
      const retain = topic === HALL && random.below(3) === 0 && !held.has(near);
      sent[topic].push(`${messageId}`);
      publishers[topic].send(publishPacket(topic, `${messageId}`, { messageId, retain }));
      for (const { clock } of [near, far]) clock.advance(random.below(30));
      for (let trips = random.below(6); trips >= 0; trips--) await setImmediate();
    }
    for (const each of held.values()) each.resolve();
    const got: typeof sent = { [STREAM]: [], [HALL]: [] };
    void (async () => {
      for (;;) {
        const { topic, payload, messageId } = await reader.message();
        got[topic].push(payload);
        reader.send({ cmd: 'puback', messageId });
      }
    })().catch(() => {});
    await eventually(() => {
      for (const { clock } of [near, far]) clock.advance(50);
      expect(got).toEqual(sent);
    }, 10_000);
  });

  it('makes no reading urgent if its broker has low wear', async () => {
    const { near, far } = await pair({ wear: 'low' });
    await (await (await far.open()).subscribe(HALL)).subscribe(STREAM);
    expect((await (await Consumer.at(near.port)).state()).streamed).toEqual([]);
    await expectWaiting(await near.pacedSensor(), HALL);
  });

  it('tells gateways which devices the stream is read for, while its broker is reachable', async () => {
    const { near, far } = await pair();
    const gateway = await Consumer.at(near.port);
    await (await far.open({ clientId: 'c', clean: false, protocolVersion: 4 })).subscribe(STREAM);
    await (await near.open()).subscribe('$share/g/$readings/+/d7');
    expect((await gateway.state()).streamed?.sort()).toEqual(['d0', 'd7']);
    await far.stop();
    await eventually(async () => expect((await gateway.state()).streamed).toEqual(['d7']));
  });
});
