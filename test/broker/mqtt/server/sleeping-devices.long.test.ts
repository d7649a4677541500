import { describe, expect, it, vi } from 'vitest';
import { createFederation } from '../../../../broker/federation/index.ts';
import { InterestAnnouncer } from '../../../../broker/federation/interest-announcer.ts';
import { decodeRecord } from '../../../../broker/persistence/state/index.ts';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { openLog } from '../../../../core/base/wal/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { credentials, startBroker } from '../../support/harness.ts';
import { MemoryLog } from '../../support/memory-log.ts';
import { PacketClient, publishPacket } from '../../support/packet-client.ts';

const topicOf = (device, kind) => `mesh/v1/home/${device}/${kind}`;
const birthOf = (device) => publishPacket(topicOf(device, 'availability'), 'online', { qos: 0, retain: true });
const SESSIONS = {
  'a clean session': { protocolVersion: 4 },
  'a persistent session': { protocolVersion: 4, clientId: 'd1', clean: false },
  'an MQTT 5 session that expires': { clientId: 'd1', clean: false, properties: { sessionExpiryInterval: 3_600 } },
};

/** Connects with a will, and with a new client id unless `parts` has one. */
function open(port, device, parts = {}) {
  const { username, password, clientId } = credentials('device', device);
  const will = { topic: topicOf(device, 'availability'), payload: Buffer.from('offline'), qos: 1, retain: true };
  return PacketClient.open(port, { username, password: Buffer.from(password), clientId, will, ...parts });
}

/** A broker on a frozen clock, and a device that has woken once before. */
async function site(parts = {}, openJournal = undefined) {
  const [clock, journal] = [new VirtualClock(), new MemoryLog()];
  const { port } = await startBroker({}, { clock, openJournal: openJournal ?? (async () => journal) });
  const operator = await PacketClient.open(port);
  const wake = async () => {
    const device = await open(port, 'd1', parts);
    await device.send(birthOf('d1')).subscribe(topicOf('d1', 'cmd'));
    await device.publish(topicOf('d1', 'state'), '{"temperature":4}');
    await device.disconnect();
  };
  /** Resolves once everything that was due is durable. */
  const flush = () => operator.publish('flush', '');
  await wake();
  await flush();
  const kindsFrom = (start) =>
    journal.records.slice(start).map(({ payload }) => decodeRecord(Buffer.from(payload)).kind);
  return { port, clock, journal, operator, wake, flush, kindsFrom };
}

/** The devices whose will a broker publishes when it starts on the records written so far. */
async function offlineAfterCrash({ records }) {
  const copy = new MemoryLog();
  for (const { payload } of records) await copy.append(payload);
  await startBroker({}, { openJournal: async () => copy });
  const published = copy.records.slice(records.length).map(({ payload }) => decodeRecord(Buffer.from(payload)));
  return published.filter(({ will }) => will === true).map(({ topic }) => topic.split('/')[3]);
}

describe('a device that sleeps', () => {
  it.each(Object.keys(SESSIONS))('costs one sync per wake with %s, and one more after the last', async (session) => {
    let syncs = 0;
    const counted = (options) => openLog({ ...options, onGroup: () => syncs++ }, { clock: new VirtualClock() });
    const { clock, wake } = await site(SESSIONS[session], counted);
    syncs = 0;
    for (let count = 1; count <= 5; count++) {
      await wake();
      expect(syncs).toBe(count);
    }
    clock.advance(100);
    await eventually(() => expect(syncs).toBe(6));
  });

  it.each(Object.keys(SESSIONS))('waits for the disk only with its PUBACK, with %s', async (session) => {
    const { port, journal, operator, kindsFrom } = await site(SESSIONS[session]);
    const start = journal.records.length;
    journal.hold();
    operator.send(publishPacket('another/client', 'is waiting for a sync'));
    await eventually(() => expect(journal.records.length).toBe(start + 1));
    const device = await open(port, 'd1', SESSIONS[session]);
    await device.send(birthOf('d1')).subscribe(topicOf('d1', 'cmd'));
    expect(journal.records.length).toBe(start + 1);
    device.send(publishPacket(topicOf('d1', 'state'), '{}'));
    await eventually(() => expect(kindsFrom(start + 1).slice(-3)).toEqual(['will', 'publish', 'publish']));
    expect(kindsFrom(start)).not.toContain('subscribe');
    await device.expectIdle();
    journal.release();
    await device.next('puback');
  });

  it('has its birth message delivered before its readings', async () => {
    const { port, clock, operator, flush } = await site();
    await flush();
    await operator.subscribe(topicOf('d1', '+'), { qos: 0, rh: 2 });
    const device = await open(port, 'd1');
    device.send(birthOf('d1'), publishPacket(topicOf('d1', 'state'), '{}', { qos: 0, retain: true }));
    expect([(await operator.message()).payload, (await operator.message()).payload]).toEqual(['online', '{}']);
    await device.send(birthOf('d1')).expectIdle();
    await device.expectIdle();
    clock.advance(100);
    expect((await operator.message()).payload).toBe('online');
  });

  it('is seen as online by a client that subscribes while its birth message waits', async () => {
    const { port, operator } = await site();
    await operator.publish(topicOf('d1', 'availability'), 'offline', { retain: true });
    await (await open(port, 'd1')).send(birthOf('d1')).expectIdle();
    await operator.subscribe(topicOf('+', 'availability'), { qos: 0 });
    expect(await operator.message()).toMatchObject({ payload: 'online', retain: true });
    await operator.expectIdle();
  });

  it.each(Object.keys(SESSIONS))('gets a retained command at each wake, with %s', async (session) => {
    const { port, operator } = await site(SESSIONS[session]);
    await operator.publish(topicOf('d1', 'shadow'), 'stay awake', { retain: true });
    for (let count = 0; count < 3; count++) {
      const device = await (await open(port, 'd1', SESSIONS[session])).subscribe(topicOf('d1', 'shadow'));
      const { messageId, ...message } = await device.message();
      expect(message).toMatchObject({ payload: 'stay awake', qos: 1, retain: true });
      await device.send({ cmd: 'puback', messageId }).disconnect();
    }
  });

  it('keeps a subscription that it makes while its previous connection’s UNSUBSCRIBE awaits the disk', async () => {
    const parts = SESSIONS['a persistent session'];
    const { port, journal, operator, kindsFrom } = await site(parts);
    const start = journal.records.length;
    journal.hold();
    const first = await open(port, 'd1', parts);
    first.send({ cmd: 'unsubscribe', messageId: 2, unsubscriptions: [topicOf('d1', 'cmd')] });
    await eventually(() => expect(kindsFrom(start)).toContain('unsubscribe'));
    await first.disconnect();
    const second = await open(port, 'd1', parts);
    const subscribed = second.subscribe(topicOf('d1', 'cmd'));
    await eventually(() => expect(kindsFrom(start)).toContain('subscribe'));
    journal.release();
    await subscribed;
    await operator.publish(topicOf('d1', 'cmd'), 'on');
    expect((await second.message()).payload).toBe('on');
  });

  it('has its will published once if it vanishes before the will is stored, and does not wait at its next wake', async () => {
    const { port, journal, operator } = await site();
    await operator.subscribe(topicOf('d1', 'availability'), { qos: 0, rh: 2 });
    (await open(port, 'd1')).socket.destroy();
    expect((await operator.message()).payload).toBe('offline');
    expect(await offlineAfterCrash(journal)).toEqual([]);
    journal.hold();
    expect((await open(port, 'd1')).connack.reasonCode).toBe(0);
    journal.release();
  });

  it('has its command topic announced to the other brokers once, and withdrawn when it stays away', async () => {
    const clock = new VirtualClock();
    const announced = [];
    let announcer: InterestAnnouncer;
    const federate = (options) => {
      const flood = (frames) => announced.push(...frames.map(({ add, remove }) => ({ add, remove })));
      announcer = new InterestAnnouncer({
        port: options.port,
        boot: 'b',
        clock,
        flood,
        onChanged() {},
        reachable: () => [],
        unreachable: () => [],
      });
      return Object.assign(createFederation(options), { linger: (filter) => announcer.linger(filter) });
    };
    const { port } = await startBroker({}, { federate });
    announcer.start();
    const [command, others] = [topicOf('d1', 'cmd'), topicOf('d1', 'shadow/+')];
    const wake = async () => {
      const device = await (await (await open(port, 'd1')).subscribe(command)).subscribe(others);
      clock.advance(1);
      await device.disconnect();
      clock.advance(1);
      return announced.splice(0);
    };
    await wake();
    await wake();
    expect(await wake()).toEqual([
      { add: [others], remove: [] },
      { add: [], remove: [others] },
    ]);
    clock.advance(30 * 60_000 + 1);
    expect(announced).toEqual([{ add: [], remove: [command] }]);
    // The broker closes its clients after its links. A timer from then would keep the process alive.
    announcer.stop();
    const setTimer = vi.spyOn(clock, 'setTimer');
    announcer.linger(command);
    expect(setTimer).not.toHaveBeenCalled();
  });

  it('waits for one sync if its birth message is ingested, as ESPHome’s is, and keeps that ahead of its readings', async () => {
    const { port, journal, flush, kindsFrom } = await site();
    const will = { topic: 'porch/status', payload: Buffer.from('offline'), qos: 0, retain: true };
    await (await PacketClient.open(port, { will })).disconnect();
    await flush();
    const start = journal.records.length;
    const device = await PacketClient.open(port, { will });
    await device.send(publishPacket('porch/status', 'online', { qos: 0, retain: true })).subscribe('porch/ota');
    expect(kindsFrom(start)).toEqual([]);
    await device.send(publishPacket('porch/sensor/temperature/state', '4', { qos: 0 })).publish('porch/debug', '');
    const records = journal.records.slice(start).map(({ payload }) => Buffer.from(payload));
    expect(decodeRecord(records[1])).toMatchObject({ topic: 'porch/status', receipt: expect.anything() });
    expect(records.findIndex((record) => record.includes('temperature'))).toBe(2);
  });

  it('has a QoS 0 reading journalled before the retained message with which it goes to sleep', async () => {
    const { port, clock, journal, flush } = await site();
    const will = { topic: 'porch/status', payload: Buffer.from('offline'), qos: 0, retain: true };
    await (await PacketClient.open(port, { will })).disconnect();
    const device = await PacketClient.open(port, { will });
    await flush();
    const start = journal.records.length;
    await device.send(publishPacket('porch/sensor/temperature/state', '4', { qos: 0 })).expectIdle();
    clock.advance(50);
    await device.send(publishPacket('porch/status', 'offline', { qos: 0, retain: true })).expectIdle();
    clock.advance(50);
    const records = journal.records.slice(start).map(({ payload }) => Buffer.from(payload).toString('latin1'));
    expect(records).toEqual([expect.stringContaining('temperature'), expect.stringContaining('porch/status')]);
  });

  it('keeps its newer connection if it retries while its first will awaits the disk', async () => {
    const { port, journal, kindsFrom } = await site();
    const start = journal.records.length;
    journal.hold();
    const older = open(port, 'd2', { clientId: 'd2' });
    await eventually(() => expect(kindsFrom(start)).toEqual(['will']));
    const newer = open(port, 'd2', { clientId: 'd2' });
    await eventually(() => expect(kindsFrom(start)).toEqual(['will', 'will']));
    journal.release();
    expect((await (await older).next('disconnect')).reasonCode).toBe(0x8e);
    await (await newer).expectIdle();
  });

  it('is disconnected if the journal cannot record that its session is in use again', async () => {
    const parts = SESSIONS['an MQTT 5 session that expires'];
    const { port, clock, journal } = await site(parts);
    const device = await open(port, 'd1', parts);
    journal.failWith = new LatticeError('DISK_FULL', 'The disk is full.');
    clock.advance(100);
    expect((await device.next('disconnect')).reasonCode).toBe(0x97);
    journal.failWith = undefined;
  });

  it.each([1, 2, 3])(
    'has its will published after a crash if it was connected at the last write (seed %i)',
    async (seed) => {
      const random = seededRandom(seed);
      const { port, clock, journal } = await site();
      const connected = new Map();
      for (let step = 0; step < 40; step++) {
        const name = `d${1 + random.below(3)}`;
        const device = connected.get(name);
        if (device === undefined) {
          connected.set(name, (await open(port, name)).send(birthOf(name)));
          await connected.get(name).expectIdle();
        } else if (random.below(3) > 0) {
          connected.delete(name);
          await device.disconnect();
        } else {
          if (random.below(2) === 0) clock.advance(100);
          else await device.publish(topicOf(name, 'meta'), '{}');
          expect((await offlineAfterCrash(journal)).sort()).toEqual([...connected.keys()].sort());
        }
      }
    },
  );
});
