import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { hashPassword } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { openLog } from '../../core/base/wal/index.ts';
import { eventually } from '../support/eventually.ts';
import { freePorts } from '../support/free-port.ts';
import { connect, credentials, startBroker } from './support/harness.ts';
import { startProcess } from './support/process.ts';
import { newFolder } from './support/store.ts';

/* Regression tests for defects found in a broker audit. Each is triggered by an authorized client. */

type Parts = NonNullable<Parameters<typeof startBroker>[0]>;

/** Configurations that link brokers a and b. */
async function linked(): Promise<{ a: Parts; b: Parts }> {
  const [atA, atB] = (await freePorts(2)) as [number, number];
  const link = (port: number, id: string, peerPort: number) => ({
    links: { listen: { port }, peers: [{ id, host: '127.0.0.1', port: peerPort }] },
  });
  return { a: { id: 'a', ...link(atA, 'b', atB) }, b: { id: 'b', ...link(atB, 'a', atA) } };
}

async function pair(ofA: Parts = {}, ofB: Parts = {}) {
  const { a, b } = await linked();
  const brokers = { a: await startBroker({ ...a, ...ofA }), b: await startBroker({ ...b, ...ofB }) };
  await eventually(() => expect(brokers.b.broker.reachable()).toEqual(['a']));
  return brokers;
}

const stateOf = (device: string): string => `mesh/v1/home/${device}/state`;
const device = (name: string) => ({ ...credentials('device', name), clientId: name });

describe('a stream between two brokers continues', () => {
  it('when a message matches more shared subscriptions than a frame takes', async () => {
    const { a, b } = await pair();
    const watch = await connect(b.port);
    await watch.mqtt.subscribeAsync(stateOf('+'), { qos: 1 });
    for (const client of [0, 1]) {
      const member = await connect(b.port, credentials('device', 'd1'));
      for (let n = 0; n < 600; n += 100) {
        const topics = Array.from({ length: 100 }, (_, at) => `$share/g${client}-${n + at}/${stateOf('d1')}`);
        await member.mqtt.subscribeAsync(topics, { qos: 1 });
      }
    }
    const publisher = await connect(a.port);
    // Confirm first that b's subscriptions have reached a.
    await publisher.mqtt.publishAsync(stateOf('d2'), 'before', { qos: 1 });
    await eventually(() => expect(watch.payloads()).toEqual(['before']));
    await publisher.mqtt.publishAsync(stateOf('d1'), 'to all', { qos: 1 });
    await publisher.mqtt.publishAsync(stateOf('d2'), 'after', { qos: 1 });
    await eventually(() => expect(watch.payloads()).toEqual(['before', 'to all', 'after']));
  });

  it('when one of them accepts larger packets than the other', async () => {
    const { a, b } = await pair({ limits: { packetBytesMax: 1_024 * 1_024 } });
    const watch = await connect(b.port);
    await watch.mqtt.subscribeAsync(stateOf('+'), { qos: 1 });
    const publisher = await connect(a.port);
    await publisher.mqtt.publishAsync(stateOf('d1'), Buffer.alloc(1_024 * 1_024 - 60), { qos: 1 });
    await publisher.mqtt.publishAsync(stateOf('d2'), 'after', { qos: 1 });
    await eventually(() => expect(watch.payloads(stateOf('d2'))).toEqual(['after']));
  });

  it('with retained messages when the retained store is full', async () => {
    const { a, b } = await pair({}, { limits: { retainedMessagesMax: 3 } });
    const watch = await connect(b.port);
    await watch.mqtt.subscribeAsync(stateOf('+'), { qos: 1 });
    const publisher = await connect(a.port);
    const names = ['d0', 'd1', 'd2', 'd3', 'd4', 'd5'];
    for (const name of names) await publisher.mqtt.publishAsync(stateOf(name), name, { qos: 1, retain: true });
    await eventually(() => expect(watch.payloads()).toEqual(names));
  });

  it('with retained messages beyond the byte limit, and retains again after a deletion', async () => {
    const { a, b } = await pair({}, { limits: { retainedBytesMax: 250_000 } });
    const watch = await connect(b.port);
    await watch.mqtt.subscribeAsync('big/+', { qos: 1 });
    const publisher = await connect(a.port);
    const retain = (name: string, bytes: number) =>
      publisher.mqtt.publishAsync(`big/${name}`, name.repeat(bytes), { qos: 1, retain: true });
    const retainedAtB = async (last: string): Promise<string[]> => {
      await eventually(() => expect(watch.payloads(`big/${last}`)).toHaveLength(1));
      const late = await connect(b.port);
      await late.mqtt.subscribeAsync(['big/+', 'end'], { qos: 1 });
      await late.mqtt.publishAsync('end', '.', { qos: 1 });
      await eventually(() => expect(late.payloads('end')).toHaveLength(1));
      return late
        .payloads()
        .map((payload) => payload.slice(0, 1))
        .sort();
    };
    for (const name of 'xyz') await retain(name, 100_000);
    expect(await retainedAtB('z')).toEqual(['.', 'x', 'y']);
    for (const name of 'zx') await retain(name, 0);
    await retain('w', 100_000);
    expect(await retainedAtB('w')).toEqual(['.', 'w', 'y']);
  });

  it('with topics and filters of as many levels as their length allows', async () => {
    const { a, b } = await pair();
    const topic = '/'.repeat(1_024);
    await (await connect(a.port)).mqtt.publishAsync(topic, 'deep', { qos: 1, retain: true });
    for (const filter of [topic, '/#', `${'+/'.repeat(511)}#`]) {
      const watch = await connect(b.port, { clean: false });
      await watch.mqtt.subscribeAsync(filter, { qos: 1 });
      await eventually(() => expect(watch.payloads(topic)).toContain('deep'));
    }
  });
});

describe('a read-only account', () => {
  const reader = { username: 'rita', password: 'the word of a reader' };
  const start = async () => {
    const passwordHash = await hashPassword(reader.password);
    return startBroker({ accounts: [{ username: reader.username, passwordHash, role: 'reader' }] });
  };

  it('cannot join shared subscriptions or use an overlong client id', async () => {
    const { port } = await start();
    await expect(connect(port, { ...reader, clientId: 'x'.repeat(50_000) })).rejects.toThrow();
    const client = await connect(port, reader);
    const [granted] = await client.mqtt.subscribeAsync('$share/g/mesh/v1/#', { qos: 1 }).catch(() => [{ qos: 128 }]);
    expect(granted?.qos).toBe(128);
  });

  it('cannot block a device by using its client id', async () => {
    const { port } = await start();
    const before = await connect(port, device('d1'));
    await before.mqtt.publishAsync('mesh/v1/home/d1/availability', 'online', { qos: 1, retain: true });
    await before.mqtt.endAsync();
    await connect(port, { ...reader, clientId: 'd1', clean: false });
    expect((await connect(port, device('d1'))).mqtt.connected).toBe(true);
  });
});

describe('the will of a client whose broker was killed', () => {
  const will = { payload: Buffer.from('offline'), qos: 1 as const };

  it('does not override what the client has since published at another broker', async () => {
    const { a, b } = await linked();
    const other = await startBroker(b);
    const folder = await newFolder();
    const killed = await startProcess(folder, a);
    await eventually(() => expect(other.broker.reachable()).toEqual(['a']));
    const topic = 'mesh/v1/home/d1/availability';
    const options = { ...device('d1'), will: { ...will, topic, retain: true } };
    await (await connect(killed.port, options)).mqtt.publishAsync(topic, 'online', { qos: 1, retain: true });
    await killed.end('SIGKILL');
    await (await connect(other.port, options)).mqtt.publishAsync(topic, 'online again', { qos: 1, retain: true });
    const back = await startProcess(folder, a);
    await eventually(() => expect(other.broker.reachable()).toEqual(['a']));
    const watch = await connect(back.port);
    await watch.mqtt.subscribeAsync(topic, { qos: 1 });
    await eventually(() => expect(watch.payloads().at(-1)).toBe('online again'));
  });

  it('reaches shared subscriptions, and keeps no broker with a full disk from starting', async () => {
    const folder = await newFolder();
    const killed = await startProcess(folder);
    const member = { clientId: 'member', clean: false };
    await (await connect(killed.port, member)).mqtt.subscribeAsync(`$share/g/${stateOf('+')}`, { qos: 1 });
    await connect(killed.port, { will: { ...will, topic: stateOf('d1'), retain: false } });
    await killed.end('SIGKILL');
    const openJournal = async (options: Parameters<typeof openLog>[0]) => {
      const log = await openLog(options, { clock: systemClock });
      const full = new LatticeError('DISK_FULL', 'No space left.');
      log.append = async () => Promise.reject(full);
      log.appendFor = (writer) => writer.refused(full);
      return log;
    };
    const full = await startBroker({}, { openJournal }, join(folder, 'data'));
    await full.broker.stop();
    const back = await startProcess(folder);
    const again = await connect(back.port, member);
    await eventually(() => expect(again.payloads()).toEqual(['offline']));
  });
});
