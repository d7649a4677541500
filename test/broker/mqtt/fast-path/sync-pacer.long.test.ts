import { describe, expect, it, vi } from 'vitest';
import { WRITE_DELAYS_MS } from '../../../../broker/config/ingest.ts';
import { createFederation } from '../../../../broker/federation/index.ts';
import { type Publisher, SyncPacer } from '../../../../broker/mqtt/fast-path/sync-pacer.ts';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { Consumer } from '../../feed/consumer.ts';
import { startBroker } from '../../support/harness.ts';
import { MemoryLog } from '../../support/memory-log.ts';
import { PacketClient, publishPacket } from '../../support/packet-client.ts';

const topicOf = (device: number): string => `mesh/v1/home/d${device}/state`;
const V4 = { protocolVersion: 4 } as const;
const PERSISTENT = { clientId: 'home', clean: false };

/** A broker on a frozen clock that has just synced its journal, with three sensors that published a second ago. */
async function fleet(deps = {}) {
  const clock = new VirtualClock();
  const journal = new MemoryLog();
  const broker = await startBroker({ hotPath: true }, { clock, openJournal: async () => journal, ...deps });
  const open = (parts = {}): Promise<PacketClient> => PacketClient.open(broker.port, { ...V4, ...parts });
  const [first, second, third] = [await open(), await open(), await open()];
  for (const [device, sensor] of [first, second, third].entries()) await sensor.publish(topicOf(device), 'old');
  clock.advance(1_000);
  await third.publish(topicOf(2), 'after a quiet interval');
  const recordsWith = (text: string): number =>
    journal.records.filter(({ payload }) => Buffer.from(payload).includes(text)).length;
  /** Publishes a reading, and resolves once the broker has received it and is holding back the acknowledgement. */
  const gather = async (sensor: PacketClient, device: number, parts = {}): Promise<void> => {
    await sensor.send(publishPacket(topicOf(device), 'paced', parts)).expectIdle();
    await sensor.expectIdle();
  };
  return { ...broker, clock, journal, open, first, second, third, recordsWith, gather };
}

describe('readings at sensor pace', () => {
  it('share one record per interval, and are acknowledged only after its sync', async () => {
    const { clock, journal, first, second, recordsWith, gather } = await fleet();
    await gather(first, 0);
    clock.advance(249);
    await gather(second, 1);
    expect(recordsWith('paced')).toBe(0);
    journal.hold();
    clock.advance(1);
    expect(recordsWith('paced')).toBe(1);
    await first.expectIdle();
    journal.release();
    await Promise.all([first.next('puback'), second.next('puback')]);
    expect(recordsWith('paced')).toBe(1);
  });

  it.each([true, false])('wait at most 100 ms with one of QoS 0 (retain: %s)', async (retain) => {
    const { clock, first, recordsWith, gather } = await fleet();
    await gather(first, 0);
    await gather(first, 0, { qos: 0, retain, payload: 'never retried' });
    expect(recordsWith('never retried')).toBe(0);
    clock.advance(100);
    expect(recordsWith('never retried')).toBe(1);
  });

  it('do not take a large QoS 0 message into the journal', async () => {
    const { open, first, recordsWith, gather } = await fleet();
    const home = await (await open()).subscribe('camera/image');
    await gather(first, 0);
    first.send(publishPacket('camera/image', 'pixel'.repeat(1_000), { qos: 0 }));
    await home.message();
    expect(recordsWith('pixel')).toBe(0);
  });

  type Fleet = Awaited<ReturnType<typeof fleet>>;
  it.each<[string, (site: Fleet) => Promise<unknown>]>([
    ['a reading right after a PUBACK', ({ third }) => third.publish(topicOf(2), 'next')],
    ["a connection's first reading", async ({ open }) => (await open()).publish(topicOf(3), 'awake')],
    ['a command', ({ second }) => second.publish('cmnd/lamp/POWER', 'ON')],
    ['a retained setting', ({ second }) => second.publish('lamp/mode', 'kept', { retain: true })],
    ['QoS 2', ({ second }) => second.send(publishPacket(topicOf(1), 'once', { qos: 2 })).next('pubrec')],
    ['a backlog', ({ second }) => second.send(...Array(8).fill(publishPacket(topicOf(1), 'late'))).next('puback')],
    ['a subscription', ({ second }) => second.subscribe(topicOf(1))],
    ['a shutdown', ({ stop }) => stop()],
  ])('neither delay nor stay behind %s', async (_name, act) => {
    const site = await fleet();
    await site.gather(site.first, 0);
    await act(site);
    await site.first.next('puback');
    expect(site.recordsWith('paced')).toBe(1);
  });

  it('are not followed by an older retained one for a client whose SUBACK waits for other brokers', async () => {
    const settled = Promise.withResolvers<boolean>();
    const interestSettled = vi.fn(() => settled.promise);
    const federate = (options) => Object.assign(createFederation(options), { interestSettled });
    const { clock, first, second, gather } = await fleet({ federate });
    clock.advance(1_000);
    await first.publish(topicOf(0), 'stale', { retain: true });
    clock.advance(1_000);
    await second.publish(topicOf(1), 'starts the interval');
    second.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: topicOf(0), qos: 0 }] });
    await eventually(() => expect(interestSettled).toHaveBeenCalled());
    await gather(first, 0, { retain: true });
    expect((await second.message()).payload).toBe('paced');
    settled.resolve(true);
    await second.next('suback');
    await second.expectIdle();
  });

  it('keep waiting when a device that sleeps subscribes, which then gets only the later ones', async () => {
    const { clock, open, first, third, recordsWith, gather } = await fleet();
    const will = { topic: 'sleeper/status', payload: Buffer.from('offline') };
    await (await open({ will })).disconnect();
    const second = await open({ will });
    clock.advance(1_000);
    await third.publish(topicOf(2), 'starts the interval');
    await gather(first, 0);
    await second.subscribe(topicOf(0), { qos: 0 });
    await gather(first, 0, { payload: 'later', messageId: 2 });
    expect((await second.message()).payload).toBe('later');
    expect(recordsWith('paced')).toBe(0);
    clock.advance(250);
    await first.next('puback');
    await second.expectIdle();
  });
});

// This test also bounds an automation's reaction time. That time is the 500 ms until the reading is in the feed, plus at most 100 ms until
// a gateway fetches it; the broker forwards the automation's command without delay.
it.each([{}, { retain: true }, { qos: 0, retain: true }] as const)(
  'with low wear, a reading %j reaches subscribers at once and the feed in 500 ms',
  async (kind) => {
    const clock = new VirtualClock();
    const { port } = await startBroker(
      { hotPath: true, wear: 'low' },
      { clock, openJournal: async () => new MemoryLog() },
    );
    const [sensor, home] = [await PacketClient.open(port), await PacketClient.open(port)];
    const gateway = await Consumer.at(port);
    await gateway.drain();
    await sensor.publish('sensor/status/text', 'awake');
    await home.subscribe(topicOf(0));
    clock.advance(400);
    sensor.send(publishPacket(topicOf(0), 'hot', kind));
    await home.message();
    expect((await gateway.drain()).payloads).toEqual([]);
    clock.advance(500);
    expect((await gateway.drain()).payloads).toEqual(['hot']);
  },
);

describe('a subscriber of readings that wait for a sync', () => {
  it('gets each at once, in order and once, whatever its session and QoS', async () => {
    const { clock, journal, open, first, gather } = await fleet();
    const subscribers: PacketClient[] = [];
    for (const clean of [true, false])
      for (const qos of [0, 1, 2] as const)
        subscribers.push(await (await open({ clientId: `${clean}${qos}`, clean })).subscribe('+/v1/+/d0/#', { qos }));
    const before = journal.records.length;
    const kinds = [{}, { retain: true }, { qos: 0 }, { qos: 0, retain: true }, { qos: 0, topic: 'log/v1/a/d0' }, {}];
    for (const [at, kind] of kinds.entries()) {
      await gather(first, 0, { ...kind, payload: `${at}`, messageId: at + 1 });
      for (const each of subscribers) expect(await each.message()).toMatchObject({ payload: `${at}`, retain: false });
    }
    expect(journal.records).toHaveLength(before);
    clock.advance(250);
    for (const messageId of [1, 2, 6]) expect(await first.next('puback')).toMatchObject({ messageId });
    for (const each of subscribers) await each.expectIdle();
  });

  it.each(['before', 'after'])('gets only the unacknowledged one again if it reconnects %s the sync', async (when) => {
    const { clock, open, first, second, gather } = await fleet();
    const home = await (await open(PERSISTENT)).subscribe('mesh/v1/+/+/state');
    await gather(first, 0);
    await gather(second, 1);
    home.send({ cmd: 'puback', messageId: (await home.message()).messageId as number });
    const { messageId } = await home.message();
    await home.expectIdle();
    if (when === 'after') clock.advance(250);
    const again = await open(PERSISTENT);
    clock.advance(250);
    expect(await again.message()).toMatchObject({ topic: topicOf(1), dup: true, messageId });
    await again.expectIdle();
  });

  it('gets the rest after the sync once its window was full, and its PUBACKs share a later write', async () => {
    const { clock, open, first, gather, recordsWith } = await fleet();
    const properties = { receiveMaximum: 1, sessionExpiryInterval: 60 };
    const home = await (await open({ ...PERSISTENT, protocolVersion: 5, properties })).subscribe(topicOf(0));
    const take = async (): Promise<unknown> => {
      const { payload, messageId = 0 } = await home.message();
      home.send({ cmd: 'puback', messageId });
      return payload;
    };
    for (const payload of ['a', 'b']) await gather(first, 0, { payload });
    expect(await take()).toBe('a');
    await home.expectIdle();
    await gather(first, 0, { payload: 'c' });
    clock.advance(250);
    expect([await take(), await take()]).toEqual(['b', 'c']);
    await home.expectIdle();
    clock.advance(500);
    expect(recordsWith('acks')).toBe(0);
    await home.publish('cmnd/lamp/POWER', 'ON');
    expect(recordsWith('acks')).toBe(1);
  });

  it.each([10, 0])('gets those of a busy broker in groups, after 10 ms or before a sync (%i ms)', async (waitMs) => {
    const { clock, open, first, second, third, gather } = await fleet();
    const home = await (await open(PERSISTENT)).subscribe(topicOf(0));
    clock.advance(1_000);
    await (await open()).publish(topicOf(3), 'starts an interval');
    for (let at = 0; at < 18; at++) await gather([first, second, third][at % 3]!, 0, { payload: `${at}` });
    for (let at = 0; at < 16; at++) expect((await home.message()).payload).toBe(`${at}`);
    await home.expectIdle();
    if (waitMs > 0) clock.advance(waitMs);
    else await (await open()).publish('cmnd/lamp/POWER', 'ON');
    expect([(await home.message()).payload, (await home.message()).payload]).toEqual(['16', '17']);
    await home.expectIdle();
  });

  it('gets none ahead of an earlier message that is still syncing', async () => {
    const { journal, open, first, gather } = await fleet();
    const home = await (await open()).subscribe(topicOf(0));
    journal.hold();
    await gather(first, 0, { payload: 'earlier', qos: 2, messageId: 2 });
    await gather(first, 0);
    await home.expectIdle();
    journal.release();
    expect([(await home.message()).payload, (await home.message()).payload]).toEqual(['earlier', 'paced']);
  });

  it('gets no more once a write has failed, and nothing is acknowledged', async () => {
    const { clock, journal, open, first, second, gather } = await fleet();
    const home = await (await open(PERSISTENT)).subscribe(topicOf(0));
    await gather(first, 0);
    await home.message();
    journal.failWith = new LatticeError('DISK_FULL', 'The disk is full.');
    clock.advance(250);
    await second.send(publishPacket(topicOf(0), 'refused')).expectIdle();
    await home.expectIdle();
    clock.advance(1_000);
    await first.next('closed');
  });
});

describe.each(['normal', 'low'] as const)('a minute of one busy connection (wear: %s)', (wear) => {
  /**
   * Counts the syncs and PUBACKs in one minute for a client that takes a reading after each `gapMs()`. At most `window` messages may be in
   * flight, and the client takes `responseMs` to react to a PUBACK.
   */
  function simulate(gapMs: () => number, window: number, responseMs: number, mayWait = true) {
    const clock = new VirtualClock();
    const publisher: Publisher = { pendingPublishes: 0, ackedMs: undefined, pace: undefined };
    const counts = { syncs: 0, acked: 0 };
    let [queued, inflight] = [0, 0];
    const sync = (): void => {
      const count = publisher.pendingPublishes;
      pacer.sealed();
      counts.syncs += 1;
      counts.acked += count;
      Object.assign(publisher, { pendingPublishes: 0, ackedMs: clock.monotonicMs() });
      clock.setTimer(responseMs, () => {
        inflight -= count;
        send();
      });
    };
    const pacer = new SyncPacer(clock, WRITE_DELAYS_MS[wear], sync);
    const send = (): void => {
      for (; queued > 0 && inflight < window; queued--, inflight++) {
        publisher.pendingPublishes += 1;
        pacer.add(publisher, mayWait);
      }
      if (pacer.isUrgent) sync();
    };
    const make = (): void => {
      queued += 1;
      send();
      clock.setTimer(gapMs(), make);
    };
    make();
    clock.advance(60_000);
    return counts;
  }

  it('shares syncs for a hub with 25 readings a second, regular or not', () => {
    const random = seededRandom(1);
    for (const gapMs of [() => 40, () => -40 * Math.log((1 + random.below(1_000)) / 1_001)])
      expect(simulate(gapMs, 100, 1).syncs).toBeLessThan(360);
  });

  it.each([
    [1, 2, 1],
    [1, 40, 0.98],
    [1, 200, 0.98],
    [2, 10, 0.98],
    [5, 40, 0.98],
    [20, 100, 0.98],
  ])('does not slow a window of %i that responds in %i ms', (window, responseMs, share) => {
    const acked = (mayWait: boolean): number => simulate(() => 2, window, responseMs, mayWait).acked;
    expect(acked(true)).toBeGreaterThanOrEqual(share * acked(false));
  });
});

it('shares syncs between 100 hubs that each send 100 readings a second', () => {
  const clock = new VirtualClock();
  const hubs = Array.from(
    { length: 100 },
    (): Publisher => ({ pendingPublishes: 0, ackedMs: undefined, pace: undefined }),
  );
  let syncs = 0;
  const sync = (): void => {
    pacer.sealed();
    if (clock.monotonicMs() >= 5_000) syncs += 1;
    clock.setTimer(1, () => {
      for (const hub of hubs)
        if (hub.pendingPublishes > 0) Object.assign(hub, { pendingPublishes: 0, ackedMs: clock.monotonicMs() });
    });
  };
  const pacer = new SyncPacer(clock, WRITE_DELAYS_MS.normal, sync);
  for (let first = 0; clock.monotonicMs() < 10_000; first = (first + 20) % hubs.length) {
    for (const hub of hubs.slice(first, first + 20)) {
      hub.pendingPublishes += 1;
      pacer.add(hub, true);
    }
    if (pacer.isUrgent) sync();
    clock.advance(2);
  }
  expect(syncs).toBeLessThan(100);
});
