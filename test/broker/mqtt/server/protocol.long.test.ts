import { describe, expect, it } from 'vitest';
import { eventually } from '../../../support/eventually.ts';
import { SteppedClock } from '../../../support/stepped-clock.ts';
import { connect, startBroker } from '../../support/harness.ts';
import { PacketClient, publishPacket } from '../../support/packet-client.ts';

const numbers = (length: number): string[] => Array.from({ length }, (_, at) => `${at}`);

describe.each([
  { protocolVersion: 4, clean: true },
  { protocolVersion: 4, clean: false },
  { protocolVersion: 5, clean: false, properties: { sessionExpiryInterval: 900 } },
] as const)('a client at level $protocolVersion, clean $clean', (options) => {
  const session = { ...options, clientId: 'app' };

  it('has its packets handled in order', async () => {
    const client = await PacketClient.open((await startBroker()).port, session);
    for (const topic of ['t', '$share/g/t', '__proto__']) {
      const publish = publishPacket(topic.split('/').at(-1) as string, 'x', { qos: 0 });
      client.send(
        {
          cmd: 'subscribe',
          messageId: 1,
          subscriptions: [
            { topic, qos: 0 },
            { topic, qos: 1 },
          ],
        },
        publish,
        { cmd: 'unsubscribe', messageId: 2, unsubscriptions: [topic] },
        publish,
        { cmd: 'pingreq' },
      );
      expect((await client.next('suback')).granted).toEqual([0, 1]);
      for (const cmd of ['publish', 'unsuback', 'pingresp'] as const) await client.next(cmd);
    }
  });

  it('loses no packet by closing while its SUBSCRIBE is pending', async () => {
    const { port } = await startBroker();
    const watcher = await (await PacketClient.open(port)).subscribe('t');
    const client = await PacketClient.open(port, { ...session, will: { topic: 't', payload: Buffer.from('will') } });
    client
      .send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 's', qos: 0 }] }, publishPacket('t', 'last'), {
        cmd: 'disconnect',
      })
      .socket.end();
    expect((await watcher.message()).payload).toBe('last');
    await watcher.publish('other', '');
  });

  it('publishes 1,500 QoS 2 messages in a loop, each delivered once', async () => {
    const { port, codes } = await startBroker();
    const client = await connect(port, session);
    await client.mqtt.subscribeAsync('t', { qos: 2 });
    await Promise.all(numbers(1_500).map((payload) => client.mqtt.publishAsync('t', payload, { qos: 2 })));
    await eventually(() => expect(client.payloads()).toEqual(numbers(1_500)));
    expect(codes()).not.toContain('INTERNAL');
  });

  it.each([
    [2, 'puback'],
    [2, 'pubcomp'],
    [1, 'pubrec'],
    [1, 'pubcomp'],
  ] as const)('is disconnected for answering QoS %i with %s', async (qos, cmd) => {
    const { port } = await startBroker();
    const client = await (await PacketClient.open(port, session)).subscribe('t', { qos });
    (await PacketClient.open(port)).send(publishPacket('t', 'x', { qos }));
    client.send({ cmd, messageId: (await client.message()).messageId as number });
    if (options.protocolVersion === 5) expect((await client.next('disconnect')).reasonCode).toBe(0x82);
    await client.next('closed');
  });

  it('subscribes to 3,000 filters, one per packet', async () => {
    const client = await PacketClient.open((await startBroker()).port, session);
    client.send(
      ...numbers(3_000).map((topic, at) => ({
        cmd: 'subscribe' as const,
        messageId: at + 1,
        subscriptions: [{ topic, qos: 1 as const }],
      })),
    );
    for (let messageId = 1; messageId <= 3_000; messageId++)
      expect(await client.next('suback')).toMatchObject({ messageId, granted: [1] });
  });
});

it('waits for a reader that pauses amid 8,000 retained messages [full]', async () => {
  const clock = new SteppedClock();
  const { port } = await startBroker({}, { clock });
  const publisher = await PacketClient.open(port);
  publisher.send(...numbers(8_000).map((id) => publishPacket(`t/${id}`, 'x'.repeat(2_000), { qos: 0, retain: true })));
  await publisher.publish('done', '');
  const reader = await (await PacketClient.open(port)).subscribe('t/#', { qos: 0 });
  reader.socket.pause();
  await publisher.publish('done', '');
  clock.advance(30_000);
  reader.socket.resume();
  const topics = new Set<string>();
  for (let count = 0; count < 8_000; count++) topics.add((await reader.message()).topic);
  expect(topics.size).toBe(8_000);
});
