import { execFile } from 'node:child_process';
import { once } from 'node:events';
import net from 'node:net';
import { promisify } from 'node:util';
import mqtt from 'mqtt';
import { generate, parser } from 'mqtt-packet';
import { expect, it } from 'vitest';
import { WebSocket } from 'ws';
import { brokerConfigSchema } from '../../broker/index.ts';
import { brokerHealthSchema } from '../../core/protocol/index.ts';
import { eventually } from '../support/eventually.ts';
import { describeWithPeers } from '../support/peers.ts';
import { cleanup, connect, itOfOneBroker, OPERATOR, startBroker, testConfig } from './support/harness.ts';
import { startProcess } from './support/process.ts';
import { newFolder } from './support/store.ts';

const run = promisify(execFile);

it('speaks MQTT over WebSocket, subprotocol mqtt only', async () => {
  const { broker, port } = await startBroker({ listen: { port: 0, wsPort: 0 } });
  const url = `ws://127.0.0.1:${broker.addresses.wsPort}`;
  const browser = await mqtt.connectAsync(url, { ...OPERATOR, reconnectPeriod: 0 });
  cleanup(() => browser.endAsync(true));
  const got = new Promise<string>((resolve) =>
    browser.once('message', (_topic, payload) => resolve(payload.toString())),
  );
  await browser.subscribeAsync('mesh/v1/home/d1/state', { qos: 1 });
  const publisher = await connect(port);
  await publisher.mqtt.publishAsync('mesh/v1/home/d1/state', 'over the web', { qos: 1 });
  expect(await got).toBe('over the web');
  for (const protocols of [['chat'], []]) {
    const other = new WebSocket(url, protocols);
    const [error] = (await once(other, 'error')) as [Error];
    expect(error.message).toContain('400');
  }
});

it('accepts packets in one WebSocket message that together exceed the packet limit, as MQTT.js sends them', async () => {
  const { broker } = await startBroker({ listen: { port: 0, wsPort: 0 } });
  const socket = new WebSocket(`ws://127.0.0.1:${broker.addresses.wsPort}`, 'mqtt');
  cleanup(() => socket.terminate());
  const received: string[] = [];
  const incoming = parser().on('packet', ({ cmd }) => received.push(cmd));
  socket.on('message', (data) => incoming.parse(data as Buffer));
  await once(socket, 'open');
  const account = { username: OPERATOR.username, password: Buffer.from(OPERATOR.password) };
  socket.send(
    generate({ cmd: 'connect', clientId: 'page', clean: true, keepalive: 0, protocolId: 'MQTT', ...account }),
  );
  await eventually(() => expect(received).toEqual(['connack']));
  const topic = 'mesh/v1/home/d1/state';
  const publish = (messageId: number) =>
    generate({ cmd: 'publish', topic, payload: Buffer.alloc(100_000), qos: 1, messageId, retain: false, dup: false });
  socket.send(Buffer.concat([1, 2, 3].map(publish)));
  await eventually(() => expect(received).toEqual(['connack', 'puback', 'puback', 'puback']));
});

it('closes a WebSocket that sends an invalid frame, and nothing else', async () => {
  const { broker, port } = await startBroker({ listen: { port: 0, wsPort: 0 } });
  for (const protocol of ['', 'Sec-WebSocket-Protocol: mqtt\r\n']) {
    const socket = net.connect(broker.addresses.wsPort as number, '127.0.0.1');
    cleanup(() => socket.destroy());
    const closed = once(socket, 'close');
    socket.write(
      `GET / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n${protocol}Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n`,
    );
    await once(socket, 'data');
    socket.write(Buffer.from([0xff, 0xff]));
    await closed;
  }
  await connect(port);
});

it('stops without waiting for idle sockets to time out', async () => {
  const limits = { connectTimeoutMs: 3_600_000 };
  const { broker, port, stop } = await startBroker({ listen: { port: 0, wsPort: 0 }, limits });
  const sockets = [port, broker.addresses.wsPort as number].map((each) => net.connect(each, '127.0.0.1'));
  for (const silent of sockets) {
    cleanup(() => silent.destroy());
    silent.on('error', () => {});
  }
  await Promise.all(sockets.map((silent) => once(silent, 'connect')));
  // A CONNACK proves that the earlier sockets were accepted too.
  await connect(port);
  await stop();
  await eventually(() => expect(sockets.map(({ closed }) => closed)).toEqual([true, true]));
});

it('names a port that is in use', async () => {
  const { port } = await startBroker();
  for (const listen of [{ port }, { port: 0, wsPort: port }]) {
    await expect(startBroker({ listen })).rejects.toMatchObject({
      code: 'PORT_TAKEN',
      message: expect.stringContaining(String(port)),
    });
  }
});

it('refuses a second process on the same folder', async () => {
  const folder = await newFolder();
  await startProcess(folder);
  await expect(startProcess(folder)).rejects.toThrow('DATA_LOCKED');
});

it('reports every configuration error, with its path', async () => {
  const faulty = {
    ...(await testConfig('/tmp/x')),
    id: 'a/b',
    siteKey: 'short',
    limits: { packetBytesMax: -1, typo: 1 },
  };
  const { error } = brokerConfigSchema.safeParse(faulty);
  expect(error?.issues.map((issue) => issue.path.join('.')).sort()).toEqual([
    'id',
    'limits',
    'limits.packetBytesMax',
    'siteKey',
  ]);
});

itOfOneBroker('publishes its health, retained, with true figures', async () => {
  const { port } = await startBroker();
  const publisher = await connect(port);
  await publisher.mqtt.publishAsync('mesh/v1/home/d1/state', 'x', { qos: 1 });
  const reader = await connect(port);
  await reader.mqtt.subscribeAsync('mesh/v1/home/b1/health');
  await eventually(() => expect(reader.received).toHaveLength(1));
  expect(reader.received[0]?.retain).toBe(true);
  await eventually(() => expect(reader.received).toHaveLength(2));
  const health = brokerHealthSchema.parse(JSON.parse(reader.payloads()[1] as string));
  expect(health).toMatchObject({ node: 'b1', connections: 2, publishedTotal: 1, sessions: 0, subscriptions: 1 });
  expect(health.commitP99Ms).toBeGreaterThan(0);
  expect(health.journalBytes).toBeGreaterThan(0);
});

describeWithPeers('with the clients of Mosquitto', ['mosquitto_pub', 'mosquitto_sub'], () => {
  it("delivers each QoS, and a persistent session's queue", async () => {
    const { port } = await startBroker();
    const account = ['-h', '127.0.0.1', '-p', String(port), '-u', OPERATOR.username, '-P', OPERATOR.password];
    const kept = [...account, '-i', 'kept', '-c', '-q', '2', '-t', 'mesh/v1/home/+/state'];
    await run('mosquitto_sub', [...kept, '-E']);
    for (const qos of ['1', '2']) {
      await run('mosquitto_pub', [...account, '-q', qos, '-t', 'mesh/v1/home/d1/state', '-m', `qos ${qos}`]);
    }
    const { stdout } = await run('mosquitto_sub', [...kept, '-C', '2', '-W', '5', '-F', '%q %p']);
    expect(stdout.trim().split('\n')).toEqual(['1 qos 1', '2 qos 2']);
    const wrong = run('mosquitto_pub', [...account, '-P', 'wrong', '-t', 'mesh/v1/home/d1/state', '-m', 'x']);
    await expect(wrong).rejects.toMatchObject({ stderr: expect.stringContaining('refused') });
  });
});
