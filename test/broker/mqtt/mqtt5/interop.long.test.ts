import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { connectAsync, type IPublishPacket } from 'mqtt';
import { describe, expect, it } from 'vitest';
import { eventually } from '../../../support/eventually.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { Mosquitto } from '../../bridge/mosquitto.ts';
import {
  cleanup,
  connect,
  credentials,
  OPERATOR,
  startBroker,
  startChain,
  type TestBroker,
} from '../../support/harness.ts';
import { PacketClient } from '../../support/packet-client.ts';

const { open } = PacketClient;
const PROPERTIES = {
  payloadFormatIndicator: true,
  contentType: 'text/plain',
  responseTopic: 'reply',
  correlationData: Buffer.of(0, 255),
  userProperties: { unit: ['°C', 'K'] },
};
const SENT = { ...PROPERTIES, messageExpiryInterval: 900 };
const RECEIVED = { ...PROPERTIES, messageExpiryInterval: expect.closeTo(900, -2.5) };
const pair = async (parts = {}) => (await startChain(2, parts)) as [TestBroker, TestBroker];

describe('MQTT 5 across a link', () => {
  it('carries properties to MQTT.js at every QoS, and mixes versions and transports', async () => {
    const [a, b] = await pair({ listen: { port: 0, wsPort: 0 } });
    const url = `ws://127.0.0.1:${b.broker.addresses.wsPort}`;
    const modern = await connectAsync(url, { ...OPERATOR, protocolVersion: 5 }, false);
    // MQTT.js offers only the subprotocol mqttv3.1 for this version.
    const oldest = await connectAsync(url, { ...OPERATOR, protocolId: 'MQIsdp', protocolVersion: 3 }, false);
    cleanup(() => Promise.all([modern.endAsync(true), oldest.endAsync(true)]));
    const next = () =>
      new Promise<IPublishPacket>((resolve) => modern.once('message', (_topic, _payload, packet) => resolve(packet)));
    const classic = [await connect(a.port), await connect(b.port)];
    await modern.subscribeAsync(['t/plain', '$share/g/t/shared'], { qos: 2 });
    for (const { mqtt } of classic) await mqtt.subscribeAsync('t/plain', { qos: 2 });
    const publisher = await connect(a.port, { protocolVersion: 5 });
    for (const qos of [0, 1, 2] as const) {
      for (const topic of ['t/plain', 't/shared']) {
        publisher.mqtt.publish(topic, `${qos}`, { qos, properties: SENT });
        expect(await next()).toMatchObject({ topic, qos, payload: Buffer.from(`${qos}`), properties: RECEIVED });
      }
    }
    oldest.publish('t/plain', 'old', { qos: 1 });
    expect((await next()).payload.toString()).toBe('old');
    for (const client of classic)
      await eventually(() => expect(client.payloads().sort()).toEqual(['0', '1', '2', 'old']));
  });

  it('moves a session with its options and properties, and cancels its delayed will', async () => {
    const [a, b] = await pair();
    const session = { clientId: 'app', clean: false, properties: { sessionExpiryInterval: 900 } };
    const will = { topic: 'will', payload: Buffer.from('x'), properties: { willDelayInterval: 900 } };
    await (await (await open(a.port, { ...session, will })).subscribe('t', { rap: true, nl: true }, 3)).disconnect(4);
    const watcher = await (await open(a.port)).subscribe('will');
    await watcher.publish('t', 'queued', { retain: true, properties: SENT });
    const moved = await open(b.port, session);
    expect(moved.connack?.sessionPresent).toBe(true);
    expect(await moved.message()).toMatchObject({
      retain: true,
      properties: { ...RECEIVED, subscriptionIdentifier: 3 },
    });
    expect((await (await (await open(b.port)).subscribe('t')).message()).properties).toEqual(RECEIVED);
    await moved.publish('t', 'own');
    await open(a.port, { clientId: 'app' });
    expect((await moved.next('disconnect')).reasonCode).toBe(0x8e);
    await watcher.publish('other', '');
    await watcher.expectIdle();
  });

  it('carries packets of the largest size', async () => {
    const [a, b] = await pair();
    const subscriber = await (await open(b.port)).subscribe('t');
    const publisher = await connect(a.port, { protocolVersion: 5 });
    const properties = { userProperties: { a: Array<string>(30).fill('x'.repeat(65_000)) } };
    for (const qos of [0, 1, 2] as const) {
      await publisher.mqtt.publishAsync('t', 'y'.repeat(146_000), { qos, properties, retain: qos === 2 });
      expect((await subscriber.message()).length).toBeGreaterThan(2_096_000);
    }
  });

  it('refers clients to another broker while draining', async () => {
    const [a, b] = await pair();
    const { password, ...account } = credentials('device', 'd1');
    const login = { ...account, password: Buffer.from(password) };
    const [device, operator] = [await open(a.port, login), await connect(a.port)];
    await operator.mqtt.subscribeAsync('$SYS/lattice/brokers');
    await eventually(() => expect(operator.payloads().at(-1)).toContain(`:${b.port}`));
    await operator.mqtt.publishAsync('mesh/v1/home/b1/cmd', JSON.stringify({ id: '1', method: 'drain' }));
    const referral = { reasonCode: 0x9c, properties: { serverReference: `127.0.0.1:${b.port}` } };
    expect(await device.next('disconnect')).toMatchObject(referral);
    expect((await open(a.port, login)).connack).toMatchObject(referral);
  });
});

describeWithPeers('Mosquitto', ['mosquitto', 'mosquitto_pub', 'mosquitto_sub'], () => {
  const run = (tool: 'pub' | 'sub', { port }: TestBroker, args: string) => {
    const running = promisify(execFile)(`mosquitto_${tool}`, [
      '-h',
      '127.0.0.1',
      '-p',
      `${port}`,
      '-u',
      OPERATOR.username,
      '-P',
      OPERATOR.password,
      ...args.split(' '),
    ]);
    cleanup(() => running.child.kill('SIGKILL'));
    return running;
  };

  it('clients use sessions, properties, aliases and reason codes across a link', async () => {
    const [a, b] = await pair();
    const session =
      '-V 5 -c -i app -x 900 -q 1 -t t -t $share/g/s --retain-as-published -D subscribe subscription-identifier 4';
    await run('sub', b, `${session} -E`);
    const properties = [
      'user-property k v',
      'content-type c',
      'response-topic r',
      'correlation-data d',
      'topic-alias 1',
      'message-expiry-interval 900',
    ];
    await run('pub', a, `-V 5 -q 1 -t t -m new --repeat 2 -D publish ${properties.join(' -D publish ')}`);
    await run('pub', a, `-V 5 -q 1 -t t -m ${'x'.repeat(200)}`);
    await run('pub', a, '-V 311 -q 2 -t s -m old');
    const { stdout } = await run(
      'sub',
      b,
      `${session} -D connect receive-maximum 1 -D connect maximum-packet-size 200 -C 3 -F %t|%p|%P|%C|%R|%D|%S`,
    );
    expect(stdout.trim().split('\n')).toEqual(['t|new|k:v|c|r|d|4', 't|new|k:v|c|r|d|4', 's|old|||||4']);
    expect((await run('pub', a, '-V 5 -q 1 -t $SYS/x -m x')).stderr).toContain('Not authorized');
  });

  it('clients leave a delayed will', async () => {
    const [a, b] = await pair();
    await run('pub', a, '-V 5 -t t -m x -r -q 1');
    const lost = run(
      'sub',
      a,
      '-V 5 -c -i lost -x 900 -t t --will-topic w --will-payload gone --will-retain -D will will-delay-interval 1 -D will content-type c',
    );
    lost.child.stdout?.once('data', () => lost.child.kill('SIGKILL'));
    await expect(lost).rejects.toThrow();
    expect((await run('sub', b, '-V 5 -t w -C 1 -F %p|%C')).stdout).toBe('gone|c\n');
  });

  it.each(['mqttv31', 'mqttv311', 'mqttv50'])('bridges in with %s and gets no echo', async (version) => {
    const { port, codes } = await startBroker();
    const local = await connect(port);
    await local.mqtt.publishAsync('t/ready', 'ready', { qos: 1, retain: true });
    const mosquitto = await Mosquitto.start([
      'allow_anonymous true',
      'connection lattice',
      `address 127.0.0.1:${port}`,
      `bridge_protocol_version ${version}`,
      `remote_username ${OPERATOR.username}`,
      `remote_password ${OPERATOR.password}`,
      'topic t/# both 1',
    ]);
    const remote = await (await open(mosquitto.port)).subscribe('t/#', { nl: true, rap: true });
    expect((await remote.message()).payload).toBe('ready');
    await local.mqtt.subscribeAsync('t/up');
    await remote.publish('t/up', 'up');
    await eventually(() => expect(local.payloads()).toEqual(['up']));
    await local.mqtt.publishAsync('t/down', 'down', { qos: 1, retain: true });
    expect(await remote.message()).toMatchObject({ payload: 'down', retain: true });
    expect(codes()).not.toContain('PROTOCOL_UNSUPPORTED');
  });

  it("exchanges properties over Lattice's bridge", async () => {
    const mosquitto = await Mosquitto.start();
    const remote = await (await open(mosquitto.port)).subscribe('t/out');
    await remote.publish('t/in', 'x', { retain: true, properties: SENT });
    const { port } = await startBroker({
      bridges: [{ id: 'm', url: mosquitto.url, routes: [{ filter: 't/#', direction: 'both' }] }],
    });
    const local = await (await open(port)).subscribe('t/in');
    expect((await local.message()).properties).toEqual(RECEIVED);
    await local.publish('t/out', 'x', { properties: SENT });
    expect((await remote.message()).properties).toMatchObject(RECEIVED);
  });
});
