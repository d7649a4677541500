import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type BrokerRecord, clientIdOf, encodeRecord, sessionKey } from '../../../broker/persistence/state/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { openLog } from '../../../core/base/wal/index.ts';
import { eventually } from '../../support/eventually.ts';
import { removeDevice } from '../support/accounts.ts';
import { startLinked } from '../support/federated.ts';
import { connect, credentials, OPERATOR, startBroker, type TestBroker } from '../support/harness.ts';
import { startProcess } from '../support/process.ts';
import { newFolder } from '../support/store.ts';

const ID = 'DVES_1A2B3C';
const QOS_1 = { qos: 1 } as const;
const topic = (name: string, kind = 'cmd') => `mesh/v1/home/${name}/${kind}`;
const device = (name: string, clientId = ID, clean = false) => ({ ...credentials('device', name), clientId, clean });
const willOf = (name: string) => ({ topic: topic(name, 'availability'), payload: Buffer.from(name), ...QOS_1 });

describe('client ids', () => {
  it('map to a different key for each pair of account and id, and back', () => {
    const names = ['a', 'b', 'ab', 'a/b', 'a/', '$bridge', '$bridge/a'];
    const keys = names.flatMap((username) => names.map((id) => sessionKey(username, id)));
    expect(new Set(keys).size).toBe(names.length ** 2);
    expect(keys.map(clientIdOf)).toEqual(names.flatMap(() => names));
    expect(keys).not.toContain('$bridge/a');
  });

  it.each([ID, '', 'd1', 'd2/x', '__proto__', '$bridge/x', 'küche #1'])(
    'serve two devices at once: "%s"',
    async (id) => {
      const { port } = await startBroker({ id: 'b1' });
      const operator = await connect(port, { clientId: id });
      await operator.mqtt.subscribeAsync(topic('+', 'availability'), QOS_1);
      const d1 = await connect(port, { ...device('d1', id, true), will: willOf('d1') });
      const d2 = await connect(port, { ...device('d2', id, true), will: willOf('d2') });
      await d1.mqtt.publishAsync(topic('d1', 'availability'), 'online', QOS_1);
      await d2.mqtt.endAsync();
      d1.mqtt.stream.destroy();
      await eventually(() => expect(operator.payloads()).toEqual(['online', 'd1']));
    },
  );

  it.each([ID, 'd1'])('keep the queues of two accounts apart as sessions move between brokers: "%s"', async (id) => {
    const [a, b] = (await startLinked(['a', 'b'])) as [TestBroker, TestBroker];
    for (const [name, { port }] of [
      ['d2', b],
      ['d1', a],
    ] as const) {
      const client = await connect(port, device(name, id));
      expect(client.sessionPresent).toBe(false);
      await client.mqtt.subscribeAsync(topic(name), QOS_1);
      await client.mqtt.endAsync();
    }
    // A clean session discards only the session of its own account.
    const operator = await connect(a.port, { clientId: id });
    for (const name of ['d1', 'd2']) await operator.mqtt.publishAsync(topic(name), name, QOS_1);
    const moved = await Promise.all([connect(b.port, device('d1', id)), connect(a.port, device('d2', id))]);
    await eventually(() => expect(moved.map((client) => client.payloads())).toEqual([['d1'], ['d2']]));
    await connect(b.port, device('d2', id));
    await eventually(() => expect([operator, ...moved].map(({ mqtt }) => mqtt.connected)).toEqual([true, true, false]));
    expect(a.log).toContainEqual(expect.objectContaining({ code: 'SESSION_TAKEN_OVER', clientId: id }));
    expect(JSON.stringify([a.log, b.log])).not.toContain('\\u0000');
  });

  it('appear in $SYS as the client sent them', async () => {
    const { port } = await startBroker({ id: 'b1' });
    const watcher = await connect(port);
    await watcher.mqtt.subscribeAsync('$SYS/b1/#');
    const { mqtt } = await connect(port, device('d1'));
    await mqtt.subscribeAsync(topic('d1'));
    await mqtt.unsubscribeAsync(topic('d1'));
    await mqtt.endAsync();
    await eventually(() => expect(watcher.payloads('$SYS/b1/disconnect/clients')).toEqual([ID]));
    expect(watcher.payloads('$SYS/b1/new/clients')).toEqual([ID]);
    for (const event of ['subscribes', 'unsubscribes']) {
      expect(JSON.parse(watcher.payloads(`$SYS/b1/new/${event}`).at(-1) ?? '')).toMatchObject({ clientId: ID });
    }
  });
});

describe('the persistent sessions of an account', () => {
  it('leave room for other accounts, even when all connect at once', async () => {
    const { port } = await startBroker({ id: 'b1', limits: { sessionsMax: 5 } });
    const results = await Promise.allSettled(Array.from({ length: 12 }, (_, n) => connect(port, device('d1', `${n}`))));
    expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(4);
    expect((await connect(port, device('d2'))).mqtt.connected).toBe(true);
  });

  it('can be discarded, online or offline', async () => {
    const { port } = await startBroker({ id: 'b1' });
    const logins = [device('d1', 'd1'), device('d1'), device('d2')];
    const [offline, online, other] = await Promise.all(logins.map((login) => connect(port, login)));
    await offline?.mqtt.endAsync();
    const password = await removeDevice(port, 'd1');
    await eventually(() => expect([online?.mqtt.connected, other?.mqtt.connected]).toEqual([false, true]));
    const again = await Promise.all(
      logins.map((login) => connect(port, login.username === 'd1' ? { ...login, password } : login)),
    );
    expect(again.map(({ sessionPresent }) => sessionPresent)).toEqual([false, false, true]);
  });

  it('resume with queue and will from a journal of bare client ids, across a crash after the migration', async () => {
    const folder = await newFolder();
    const directory = join(folder, 'data', 'journal');
    const journal = await openLog({ directory, bytesMax: 2 ** 30, atBound: 'drop-oldest' }, { clock: systemClock });
    const clientId = 'later';
    const message = { topic: topic('d1'), retain: false, ...QOS_1 };
    const records: BrokerRecord[] = [
      { kind: 'session', clientId, username: OPERATOR.username },
      { kind: 'subscribe', clientId, subscriptions: [{ topic: topic('d1'), qos: 1 }] },
      { kind: 'will', clientId, brokerId: 'b1', connection: 0, will: message, payload: Buffer.from('will') },
      { kind: 'publish', ...message, payload: Buffer.from('queued'), stampMs: 1, origin: 'b1' },
    ];
    for (const record of records) await journal.append(encodeRecord(record));
    await journal.close();

    const first = await startProcess(folder);
    expect((await connect(first.port, device('later', clientId))).sessionPresent).toBe(false);
    await (await connect(first.port)).mqtt.publishAsync(topic('d1'), 'new', QOS_1);
    await first.end('SIGKILL');

    const { port } = await startBroker({ id: 'b1' }, {}, join(folder, 'data'));
    expect((await connect(port, device('later', clientId))).sessionPresent).toBe(true);
    const owner = await connect(port, { clientId, clean: false });
    await eventually(() => expect(owner.payloads()).toEqual(['queued', 'will', 'new']));
  });
});
