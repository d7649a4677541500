import net from 'node:net';
import { describe, expect, it } from 'vitest';
import { DeviceWatch } from '../../../broker/monitoring/tracing/device-watch.ts';
import { loginNamesIn } from '../../../broker/mqtt/server/listeners.ts';
import { AccountDirectory } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import {
  type BrokerFindings,
  FEED_REQUEST_TOPIC,
  FEED_RESPONSE_TOPIC,
  type Inquiry,
} from '../../../core/protocol/index.ts';
import { FeedClient } from '../../../gateway/pipeline/feed/index.ts';
import { accountWriter, removeDevice } from '../support/accounts.ts';
import { cleanup, connect, credentials, OPERATOR as LOGIN, startBroker } from '../support/harness.ts';

const OPERATOR = { username: 'olga', role: 'operator' };
/** MQTT 3.1.1, username `plug`, with a persistent session and no client id. */
const CONNECT_WITHOUT_ID = Buffer.from('101200044d5154540480000000000004706c7567', 'hex');
const READER = { username: 'rita', role: 'reader' };

/** Starts a broker and a feed client that queries it as a gateway. */
async function start(parts: Record<string, unknown> = {}) {
  const { port } = await startBroker({ site: 'home', ...parts });
  const { mqtt } = await connect(port, credentials('gateway', 'gateway-1'));
  const feed = new FeedClient(systemClock, async (payload) => void mqtt.publish(FEED_REQUEST_TOPIC, payload));
  mqtt.on('message', (topic, payload) => topic === FEED_RESPONSE_TOPIC && feed.deliver(payload));
  const inspect = async (
    device: string,
    more: Partial<Inquiry> = {},
    topics: string[] = [],
  ): Promise<BrokerFindings> => {
    const inquiry = { site: 'home', device, user: OPERATOR, ...more };
    const result = await feed.request({ type: 'inspect', origin: 'b1', inquiry, topics }, 10_000);
    if (result.type !== 'findings') throw new Error(JSON.stringify(result));
    return result.findings;
  };
  const refused = (options: Parameters<typeof connect>[1]) => expect(connect(port, options)).rejects.toThrow();
  return { port, inspect, refused };
}

describe("a broker's rejections", () => {
  it('distinguishes a wrong password, a removed account and an unknown one', async () => {
    const { port, inspect, refused } = await start();
    await (await accountWriter(port))('plug', {});
    await removeDevice(port, 'old');
    for (const username of ['plug', 'plug', 'ghost']) await refused({ username, password: 'guess' });
    await refused(credentials('device', 'old'));
    expect(await inspect('plug')).toMatchObject({
      account: 'registered',
      rejections: [{ stage: 'login', code: 'AUTH_FAILED', node: 'b1', count: 2 }],
    });
    expect((await inspect('plug')).rejections[0]?.reason).toMatch(/^Wrong password/);
    expect(await inspect('old')).toMatchObject({
      account: 'removed',
      rejections: [{ reason: 'The account was removed.' }],
    });
    expect((await inspect('ghost')).rejections[0]?.reason).toMatch(/^Unknown account/);
    expect((await inspect('plug', { site: 'barn' })).rejections).toEqual([]);
  });

  it('neither shows a password typed as a username nor lets a reader test guesses at it', async () => {
    const { port, inspect, refused } = await start();
    await (await accountWriter(port))('plug', {});
    const trace = { id: 't' };
    await inspect('hunter2', { user: READER, trace });
    await refused({ username: 'hunter2', password: 'plug', clientId: 'plug' });
    const findings = await inspect('plug');
    expect(findings.rejections.map(({ reason }) => reason)).toEqual([expect.stringContaining('unknown username')]);
    expect(JSON.stringify([findings, await inspect('hunter2')])).not.toContain('hunter2');
    expect(await inspect('hunter2', { user: READER, trace })).toMatchObject({ rejections: [], sightings: [] });
  });

  it('lists a refused client id, a forbidden topic and a packet that is too large', async () => {
    const { port, inspect, refused } = await start({ limits: { packetBytesMax: 2_048 } });
    await refused({ ...credentials('device', 'plug'), clientId: 'x'.repeat(1_100) });
    (await connect(port, credentials('device', 'plug'))).mqtt.publish('tele/plug/SENSOR', '{}');
    (await connect(port, credentials('device', 'plug'))).mqtt.publish('mesh/v1/home/plug/state', 'x'.repeat(4_000));
    await expect
      .poll(async () => (await inspect('plug')).rejections.map(({ code, topic }) => [code, topic]).sort())
      .toEqual([
        ['CLIENT_ID_TAKEN', undefined],
        ['PACKET_TOO_LARGE', 'mesh/v1/home/plug/state'],
        ['TOPIC_FORBIDDEN', 'tele/plug/SENSOR'],
      ]);
    expect((await inspect('other')).rejections).toEqual([]);
  });

  it('attributes a CONNECT that is refused before its login', async () => {
    const { port, inspect } = await start();
    const socket = net.connect(port, '127.0.0.1').end(CONNECT_WITHOUT_ID);
    cleanup(() => socket.destroy());
    await expect.poll(async () => (await inspect('plug')).rejections[0]?.reason).toContain('requires a client id');
    expect(loginNamesIn(CONNECT_WITHOUT_ID).username).toBe('plug');
    for (let end = 0; end < CONNECT_WITHOUT_ID.length; end++)
      expect(loginNamesIn(CONNECT_WITHOUT_ID.subarray(0, end))).toEqual({});
  });

  it("keeps an account's entries through a flood of made-up usernames", () => {
    const config = { id: 'b1', site: 'home', acl: [] };
    const watch = new DeviceWatch({
      config,
      routeOf: () => undefined,
      directory: new AccountDirectory([]),
      clock: systemClock,
      isConnected: () => false,
    });
    const throttle = (username: string): void =>
      watch.loginRefused(
        { address: '::1', username },
        new LatticeError('AUTH_THROTTLED', `Too many as "${username}".`),
      );
    const reasons = (device: string): string[] =>
      watch.inspect({ site: 'home', device, user: OPERATOR }, [], () => true).rejections.map(({ reason }) => reason);
    watch.loggedIn('plug', '::1');
    throttle('plug');
    for (let n = 0; n < 5_000; n++) throttle(`name-${n}`);
    expect(['plug', 'name-0', 'name-4999'].map(reasons)).toEqual([
      ['Too many as "plug".'],
      [],
      ['Too many failed logins.'],
    ]);
  });

  it('shows a reader neither the logins of people nor those of a denied account behind a longer name', async () => {
    const acl = [{ users: ['rita'], access: 'subscribe', deny: 'mesh/v1/home/safe/#' }];
    const { port, inspect, refused } = await start({ acl });
    await connect(port);
    await connect(port, credentials('device', 'safe'));
    for (const username of ['olga', 'safe']) await refused({ username, password: 'guess' });
    for (const device of ['olga', 'safe.x']) {
      expect(await inspect(device)).toMatchObject({ logins: [{}], rejections: [{}] });
      expect(await inspect(device, { user: READER })).toMatchObject({ logins: [], rejections: [] });
    }
  });

  it("applies the user's ACL to the device and to each topic", async () => {
    const acl = ['mesh/v1/home/safe/#', 'tele/#'].map((deny) => ({ users: ['rita'], access: 'subscribe', deny }));
    const { port, inspect } = await start({ acl });
    (await connect(port, credentials('device', 'plug'))).mqtt.publish('tele/plug/SENSOR', '{}');
    await expect.poll(async () => (await inspect('plug')).rejections).toHaveLength(1);
    expect(await inspect('plug', { user: READER }, ['tele/plug/STATE', 'plug/status'])).toMatchObject({
      isForbidden: false,
      rejections: [],
      hiddenTopics: ['tele/plug/STATE'],
    });
    const forbidden = await inspect('safe', { user: READER, trace: { id: 't' } });
    expect([forbidden.isForbidden, forbidden.sightings]).toEqual([true, undefined]);
  });
});

describe("a broker's trace", () => {
  it.each([0, 1, 2] as const)(
    'sees the next messages at QoS %i, also on a connection that is under way',
    async (qos) => {
      const { port, inspect } = await start({
        acl: ['zigbee2mqtt/#', 'odd/#'].map((allow) => ({ users: ['hub'], access: 'publish', allow })),
      });
      const { mqtt } = await connect(port, credentials('device', 'hub'));
      await mqtt.publishAsync('zigbee2mqtt/lamp', '{"before":1}', { qos: 1 });
      const trace = { id: 't' };
      expect(await inspect('hub.lamp', { trace })).toMatchObject({
        sightings: [],
        logins: [{ account: 'hub', isOpen: true }],
      });
      for (const topic of ['zigbee2mqtt/door', 'zigbee2mqtt/lamp/set', 'zigbee2mqtt/lamp', 'odd/lamp/power'])
        await mqtt.publishAsync(topic, '{}', { qos });
      await expect
        .poll(async () => (await inspect('hub.lamp', { trace })).sightings)
        .toMatchObject([
          {
            topic: 'zigbee2mqtt/lamp',
            account: 'hub',
            hops: [{ state: 'passed', detail: `received 2 bytes at QoS ${qos}` }],
          },
          { topic: 'odd/lamp/power', hops: [{ state: 'stopped', code: 'NO_INPUT' }] },
        ]);
    },
  );

  it.each([0, 1] as const)('sees a node behind a bridge to another broker, at QoS %i', async (qos) => {
    const remote = await startBroker({ id: 'remote', siteKey: 'the key of another site' });
    const routes = [{ direction: 'in', filter: 'zigbee2mqtt/#', qos }];
    const { inspect } = await start({
      bridges: [{ id: 'old', url: `mqtt://127.0.0.1:${remote.port}`, ...LOGIN, routes }],
    });
    const { mqtt } = await connect(remote.port);
    // Republish until the bridge has subscribed.
    const firstSighting = async () => {
      await mqtt.publishAsync('zigbee2mqtt/lamp', '{}', { qos });
      return (await inspect('lamp', { trace: { id: 't' } })).sightings?.[0];
    };
    await expect.poll(firstSighting).toMatchObject({ topic: 'zigbee2mqtt/lamp', hops: [{ state: 'passed' }] });
  });

  it('stops recording at its limit, and loses no message', async () => {
    const { port, inspect } = await start();
    const subscriber = await connect(port);
    await subscriber.mqtt.subscribeAsync('mesh/v1/home/plug/state', { qos: 1 });
    const { mqtt } = await connect(port, credentials('device', 'plug'));
    await inspect('plug', { trace: { id: 't' } });
    const payloads = Array.from({ length: 150 }, (_, n) => `{"n":${n}}`);
    await Promise.all(payloads.map((payload) => mqtt.publishAsync('mesh/v1/home/plug/state', payload, { qos: 1 })));
    const { sightings, isFull } = await inspect('plug', { trace: { id: 't' } });
    expect([sightings?.length, isFull]).toEqual([100, true]);
    await expect.poll(() => subscriber.payloads()).toEqual(payloads);
  });
});
