import { describe, expect, it } from 'vitest';
import { issuedPassword } from '../../core/auth/index.ts';
import { deadLetterSchema } from '../../core/protocol/index.ts';
import { eventually } from '../support/eventually.ts';
import { connect, credentials, itOfOneBroker, OPERATOR, SITE_KEY, startBroker } from './support/harness.ts';
import { MemoryLog } from './support/memory-log.ts';

describe('client authentication', () => {
  itOfOneBroker('refuses anonymous clients, wrong passwords and throttled addresses, each with its code', async () => {
    const { port, codes } = await startBroker();
    const anonymous = connect(port, { username: undefined as never, password: undefined as never });
    await expect(anonymous).rejects.toMatchObject({ code: 5 });
    await expect(connect(port, { username: 'd1', password: 'wrong' })).rejects.toMatchObject({ code: 4 });
    await expect(connect(port, { ...credentials('device', 'd1'), username: 'd2' })).rejects.toMatchObject({ code: 4 });
    expect(codes()).toEqual(expect.arrayContaining(['AUTH_REQUIRED', 'AUTH_FAILED']));
    for (let attempt = 0; attempt < 10; attempt++) {
      await expect(connect(port, { ...OPERATOR, password: `guess ${attempt}` })).rejects.toMatchObject({ code: 4 });
    }
    await expect(connect(port, OPERATOR)).rejects.toMatchObject({ code: 3 });
    expect(codes()).toContain('AUTH_THROTTLED');
    // Generated passwords cannot be guessed, so a device at the same address is not throttled.
    await connect(port, credentials('device', 'd1'));
  });

  it('revokes the device passwords issued before the second that an operator specifies', async () => {
    const { port } = await startBroker();
    const operator = await connect(port);
    const login = (password: string) => connect(port, { username: 'd1', password, clientId: 'd1' });
    const [lost, young] = [issuedPassword(SITE_KEY, 'd1', 100), issuedPassword(SITE_KEY, 'd1', 200)];
    const connected = [
      await login(lost),
      await connect(port, { ...credentials('device', 'd1'), clientId: 'd1/plain' }),
    ];
    const other = await connect(port, credentials('device', 'd2'));
    const topic = 'mesh/v1/home/d1/access';
    await operator.mqtt.publishAsync(topic, '{"issuedSince":200}', { qos: 1, retain: true });
    await eventually(() => expect(connected.map(({ mqtt }) => mqtt.connected)).toEqual([false, false]));
    // In a federation, the revocation takes a moment to reach each broker.
    await eventually(() => expect(login(lost)).rejects.toMatchObject({ code: 4 }));
    const plain = credentials('device', 'd1');
    await eventually(() => expect(connect(port, plain)).rejects.toMatchObject({ code: 4 }));
    const device = await login(young);
    // A device may not lift the revocation.
    await device.mqtt.publishAsync(topic, '', { retain: true }).catch(() => {});
    await eventually(() => expect(device.mqtt.connected).toBe(false));
    await expect(login(lost)).rejects.toMatchObject({ code: 4 });
    expect(other.mqtt.connected).toBe(true);
  });

  itOfOneBroker('locks out a device that is about to be let in, too', async () => {
    const journal = new MemoryLog();
    const { port } = await startBroker({}, { openJournal: async () => journal });
    const operator = await connect(port);
    const topic = 'mesh/v1/home/d1/availability';
    journal.hold();
    const before = journal.records.length;
    const device = connect(port, {
      username: 'd1',
      password: issuedPassword(SITE_KEY, 'd1', 100),
      clientId: 'd1',
      clean: false,
      will: { topic, payload: Buffer.from('offline'), qos: 1, retain: true },
    });
    const outcome = device.then(
      ({ mqtt }) => mqtt,
      () => undefined,
    );
    await eventually(() => expect(journal.records.length).toBeGreaterThan(before));
    const said = operator.mqtt.publishAsync('mesh/v1/home/d1/access', '{"issuedSince":200}', { qos: 1, retain: true });
    const during = journal.records.length;
    await eventually(() => expect(journal.records.length).toBeGreaterThan(during));
    journal.release();
    await said;
    const client = await outcome;
    await eventually(() => expect(client?.connected ?? false).toBe(false));
  });

  it('never logs a password', async () => {
    const { port, log } = await startBroker();
    await expect(connect(port, { username: 'd1', password: 'hunter2' })).rejects.toThrow();
    await connect(port);
    expect(JSON.stringify(log)).not.toMatch(/hunter2|correct horse/);
  });

  it('refuses a will outside the ACL', async () => {
    const { port, codes } = await startBroker();
    const will = {
      topic: 'mesh/v1/home/d2/availability',
      payload: Buffer.from('offline'),
      qos: 1,
      retain: true,
    } as const;
    await expect(connect(port, { ...credentials('device', 'd1'), will })).rejects.toMatchObject({ code: 5 });
    expect(codes()).toContain('TOPIC_FORBIDDEN');
  });
});

describe('publish and subscribe permissions', () => {
  it('disconnects a device that publishes outside its topics, without PUBACK, and records a dead letter', async () => {
    const { port, codes } = await startBroker();
    const operator = await connect(port);
    await operator.mqtt.subscribeAsync('mesh/v1/+/+/deadletter');
    await operator.mqtt.subscribeAsync('mesh/v1/home/d2/#');
    const device = await connect(port, credentials('device', 'd1'));
    let acknowledged = false;
    device.mqtt.publish('mesh/v1/home/d2/state', '{"temperature":1}', { qos: 1 }, (error) => {
      acknowledged = !error;
    });
    await eventually(() => expect(device.mqtt.connected).toBe(false));
    await eventually(() => expect(operator.received).toHaveLength(1));
    const [letter] = operator.received;
    expect(letter?.topic).toBe('mesh/v1/home/d1/deadletter');
    const parsed = deadLetterSchema.parse(JSON.parse(letter?.payload ?? ''));
    expect(parsed).toMatchObject({
      code: 'TOPIC_FORBIDDEN',
      topic: 'mesh/v1/home/d2/state',
      payloadBytes: 17,
      by: expect.stringMatching(/^b[123]$/),
    });
    expect(Buffer.from(parsed.payloadBase64, 'base64').toString()).toBe('{"temperature":1}');
    expect(acknowledged).toBe(false);
    expect(codes()).toContain('TOPIC_FORBIDDEN');
  });

  it('answers a forbidden SUBSCRIBE with 0x80, and narrows a wide one to the ACL', async () => {
    const { port } = await startBroker();
    const device = await connect(port, { ...credentials('device', 'd1'), clientId: 'd1', clean: false });
    const filters = [
      'mesh/v1/home/d1/cmd',
      'lattice/session',
      'mesh/v1/#',
      '#',
      '$SYS/broker/#',
      '$shard/1/mesh/v1/#',
      'homeassistant/status',
    ];
    const granted: number[] = [];
    for (const filter of filters) {
      const packet = await new Promise<{ granted: number[] }>((resolve) => {
        device.mqtt.subscribe(filter, { qos: 1 }, (_error, _grants, suback) => resolve(suback as never));
      });
      granted.push(...packet.granted);
    }
    expect(granted).toEqual([1, 128, 1, 1, 128, 128, 1]);
    await device.mqtt.endAsync();
    const operator = await connect(port);
    await operator.mqtt.publishAsync('mesh/v1/home/d2/state', 'private', { qos: 1 });
    await operator.mqtt.publishAsync('mesh/v1/home/d1/cmd', 'for d1', { qos: 1 });
    const back = await connect(port, { ...credentials('device', 'd1'), clientId: 'd1', clean: false });
    await eventually(() => expect(back.payloads()).toEqual(['for d1']));
  });

  it('refuses topics and filters that are too long, and continues', async () => {
    const { port, codes } = await startBroker();
    const gateway = await connect(port, { ...credentials('gateway', 'g1'), clean: false });
    await gateway.mqtt.subscribeAsync('$shard/+/mesh/v1/#', { qos: 1 });
    const long = (bytes: number): string => `mesh/v1/home/d1/${'x'.repeat(bytes - 16)}`;
    await expect(gateway.mqtt.subscribeAsync(long(1_025), { qos: 1 })).rejects.toThrow();
    const operator = await connect(port);
    await operator.mqtt.publishAsync(long(1_024), 'fits', { qos: 1 });
    operator.mqtt.publish(long(65_530), 'does not', { qos: 1 });
    await eventually(() => expect(operator.mqtt.connected).toBe(false));
    expect(codes()).toContain('TOPIC_INVALID');
    const will = { topic: long(1_025), payload: Buffer.from('x'), qos: 1, retain: false } as const;
    await expect(connect(port, { will })).rejects.toMatchObject({ code: 5 });
    await eventually(() => expect(gateway.payloads()).toContain('fits'));
  });

  itOfOneBroker('keeps `$SYS` closed: nobody publishes there, and no client can be thrown out by it', async () => {
    const { port } = await startBroker();
    const victim = await connect(port, { clientId: 'victim' });
    const attacker = await connect(port, { clientId: 'attacker' });
    attacker.mqtt.publish('$SYS/other/new/clients', 'victim', { qos: 0 });
    await eventually(() => expect(attacker.mqtt.connected).toBe(false));
    await victim.mqtt.publishAsync('mesh/v1/home/d1/state', 'still here', { qos: 1 });
    expect(victim.mqtt.connected).toBe(true);
    const watcher = await connect(port, credentials('console', 'c'));
    await watcher.mqtt.subscribeAsync('$SYS/#');
    await connect(port, { clientId: 'new here' });
    await eventually(() => expect(watcher.payloads('$SYS/b1/new/clients')).toContain('new here'));
  });
});
