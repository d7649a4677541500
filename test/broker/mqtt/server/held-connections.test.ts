import { expect, it } from 'vitest';
import { eventually } from '../../../support/eventually.ts';
import { TestDisk } from '../../../support/in-process/disk.ts';
import { Consumer, stateTopic } from '../../feed/consumer.ts';
import { cleanup, startBroker } from '../../support/harness.ts';
import { PacketClient, publishPacket } from '../../support/packet-client.ts';
import { newFolder } from '../../support/store.ts';

async function setUp(config = {}) {
  const disk = new TestDisk(await newFolder());
  cleanup(() => disk.detach());
  const { port } = await startBroker(config, {}, disk.folder);
  cleanup(() => disk.repair());
  const consumer = await Consumer.at(port);
  const { epoch, shards } = await consumer.state();
  const from = shards.map(({ shard }): [number, number] => [shard, 0]);
  const request = {
    type: 'fetch',
    origin: 'b1',
    epoch,
    from,
    waitMs: 0,
    refused: { from: 0, hasRules: true },
  } as const;
  const refused = async () => [...(await consumer.ask('batch', request)).messages];
  await refused();
  return { disk, port, consumer, refused };
}

it.each([true, false])('stores a resent burst at its first, distinct times (hotPath %s)', async (hotPath) => {
  const { disk, port, consumer, refused } = await setUp({ hotPath, ingest: { distinctTimes: true } });
  const burst = Array.from({ length: 30 }, (_, at) => publishPacket(stateTopic(1), `${at}`, { messageId: 100 + at }));
  disk.break();
  (await PacketClient.open(port)).send(...burst);
  await eventually(async () => expect(await refused()).toHaveLength(30));
  const times = (await refused()).map(({ receivedMs }) => receivedMs);
  disk.repair();
  const client = await PacketClient.open(port);
  for (const packet of burst) await client.send(packet).next('puback');
  expect((await consumer.drain()).messages.map(({ receivedMs }) => receivedMs)).toEqual(times);
  expect(new Set(times).size).toBe(30);
});

it.each([4, 5] as const)(
  'acknowledges no change that the stored session would undo (protocol %i)',
  async (protocolVersion) => {
    const { disk, port, refused } = await setUp();
    const open = () =>
      PacketClient.open(port, {
        protocolVersion,
        clientId: 'c',
        clean: false,
        properties: { sessionExpiryInterval: 60 },
      });
    const first = await (await open()).subscribe('old');
    await first.send(publishPacket('door', 'open', { qos: 2, messageId: 7 })).next('pubrec');
    disk.break();
    first.send(publishPacket(stateTopic(1), '1'));
    await eventually(async () => expect(await refused()).toHaveLength(1));

    const second = await open();
    second.send(
      { cmd: 'pubrel', messageId: 7 },
      { cmd: 'subscribe', messageId: 8, subscriptions: [{ topic: 'new', qos: 0 }] },
      { cmd: 'unsubscribe', messageId: 9, unsubscriptions: ['old'] },
    );
    await second.subscribe('old');
    expect(await second.send(publishPacket('new', 'off', { qos: 0 })).message()).toMatchObject({ payload: 'off' });
    await second.expectIdle();
  },
);
