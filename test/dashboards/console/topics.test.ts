import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { generate, type ISubscribePacket, parser } from 'mqtt-packet';
import { expect, it, onTestFinished } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { PAYLOAD_BYTES_MAX, TOPICS_MAX, TopicLog } from '../../../dashboards/console/feed/topic-log.ts';
import { TopicWatches } from '../../../dashboards/console/feed/topic-watches.ts';
import { jsonObjectOf, patchBetween } from '../../../dashboards/console/web/pages/devices/json-object.ts';
import { type Branch, treeOf } from '../../../dashboards/console/web/pages/topics/tree.ts';

const V5 = { protocolVersion: 5 };
const ADA = { username: 'ada', role: 'reader' } as const;

it('limits topics and payloads, counts what it leaves out, and prefers live topics', () => {
  const log = new TopicLog();
  for (let index = 0; index <= TOPICS_MAX; index++) log.add(`old/${index}`, Buffer.from('x'), true, 0);
  log.add('live', Buffer.alloc(PAYLOAD_BYTES_MAX + 1, 'y'), false, 1);
  expect([log.rows().length, log.omitted]).toEqual([TOPICS_MAX, 2]);
  expect(log.message('live')).toEqual({ text: 'y'.repeat(PAYLOAD_BYTES_MAX), isBinary: false });
  log.add('live', Buffer.of(0xff, 0), false, 2);
  expect(log.message('live')).toEqual({ text: 'ff 00', isBinary: true, payloadBase64: '/wA=' });
});

it('samples a flood, and disconnects once nobody watches', async () => {
  const sockets = new Set<Socket>();
  const subscriptions: ISubscribePacket['subscriptions'] = [];
  const message = generate({ cmd: 'publish', topic: 'a', payload: 'x', qos: 0, retain: false, dup: false }, V5);
  const broker = createServer((socket) => {
    sockets.add(socket);
    const packets = parser(V5).on('packet', (packet) => {
      if (packet.cmd === 'connect')
        socket.write(generate({ cmd: 'connack', reasonCode: 0, sessionPresent: false }, V5));
      if (packet.cmd !== 'subscribe') return;
      if (subscriptions.push(...packet.subscriptions) === 1) socket.write(Buffer.concat(Array(6_000).fill(message)));
    });
    socket
      .on('data', (bytes: Buffer) => packets.parse(bytes))
      .on('error', () => {})
      .on('close', () => sockets.delete(socket));
  }).listen(0, '127.0.0.1');
  await once(broker, 'listening');
  const clock = new VirtualClock();
  const brokers = [`mqtt://127.0.0.1:${(broker.address() as AddressInfo).port}`];
  const watches = new TopicWatches({
    brokers,
    password: 'p',
    clock,
    gateways: { read: () => Promise.reject(new Error('offline')) },
  });
  onTestFinished(() => {
    watches.stop();
    broker.close();
  });
  const poll = { timeout: 60_000 };

  await expect.poll(() => watches.view(ADA, '#'), poll).toMatchObject({ isSampled: true, topics: [{ count: 5_000 }] });
  await expect.poll(() => sockets.size, poll).toBe(0);
  clock.advance(5_000);
  await expect.poll(() => subscriptions.map(({ rh }) => rh), poll).toEqual([0, 2]);
  clock.advance(5_000);
  await expect.poll(() => sockets.size, poll).toBe(0);
});

it('builds a tree in which levels without a fork are joined', () => {
  const shape = ({ name, row, children }: Branch<{ topic: string }>): unknown[] => [
    name,
    row?.topic,
    ...children.map(shape),
  ];
  const tree = treeOf(['a/b/10', 'a/b/9/x', 'a/b', '/c', 'a/b/'].map((topic) => ({ topic })));
  expect(tree.map(shape)).toEqual([
    ['/c', '/c'],
    ['a/b', 'a/b', ['', 'a/b/'], ['9/x', 'a/b/9/x'], ['10', 'a/b/10']],
  ]);
});

it('sends an edited shadow as a merge patch, and refuses what is no JSON object', () => {
  const before = { same: 1, gone: 2, nested: { same: 1, gone: 2 }, list: [1] };
  const after = jsonObjectOf('State', '{"same":1,"nested":{"same":1,"new":3},"list":[1,2]}');
  expect(patchBetween(before, after)).toEqual({ gone: null, nested: { gone: null, new: 3 }, list: [1, 2] });
  for (const text of ['[1]', '{', '{"a":1e999}']) expect(() => jsonObjectOf('State', text)).toThrow(/^State /);
});
