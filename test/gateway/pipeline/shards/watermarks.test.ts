import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { shardOf } from '../../../../core/protocol/index.ts';
import { DedupIndex, Delivery } from '../../../../gateway/pipeline/accounting/index.ts';
import { Watermarks } from '../../../../gateway/pipeline/shards/index.ts';
import { MemoryNetwork } from '../../../support/memory-transport.ts';

const NAMES = ['g1', 'g2', 'g3'];
const SHARD = shardOf('home', 'd1');

async function setUp(syncNumbered = async () => {}) {
  const clock = new VirtualClock(0);
  const network = new MemoryNetwork(clock);
  const side = async (name: string, recipients: string[]) => {
    const transport = network.transport({ site: 'home', name });
    for (const other of NAMES) if (other !== name) transport.setPeer({ name: other, host: 'memory', port: 1 });
    const [dedupIndex, { journals }] = [new DedupIndex(), new Delivery()];
    const partition = journals.open('b1', 'e1').partitions[SHARD]!;
    const watermarks = new Watermarks({ transport, dedupIndex, journals, recipients: () => recipients, syncNumbered });
    await transport.start();
    watermarks.start();
    return { transport, dedupIndex, partition, recipients, watermarks };
  };
  const [one, two, three] = [await side('g1', ['g2']), await side('g2', ['g1']), await side('g3', [])];
  const store = (device: string, seq: number): void => {
    one.dedupIndex.take({ site: 'home', device, boot: 'b', seq });
    one.dedupIndex.settle({ site: 'home', device, boot: 'b', seq }, 'stored');
  };
  const publish = async (): Promise<void> => {
    await clock.advance(2_000);
    await one.watermarks.publish();
    await clock.advance(10);
  };
  await publish();
  return { clock, network, one, two, three, store, publish };
}

it('sends settled numbers and read offsets to the gateways of the shard', async () => {
  const { one, two, three, store, publish } = await setUp();
  store('d1', 2);
  one.partition.begin(7, 0);
  await publish();
  expect(two.dedupIndex.totals()).toMatchObject({ sent: 2, stored: 1, missing: 1 });
  expect(two.partition.replayEnd).toBe(7);
  expect(three.dedupIndex.totals().sent).toBe(0);
});

it('sends only numbers that a finished sync covers', async () => {
  const [started, finished] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const { clock, two, store, publish } = await setUp(() => {
    started.resolve();
    return finished.promise;
  });
  store('d1', 1);
  const published = publish();
  await Promise.race([started.promise, published]);
  await clock.advance(10);
  expect(two.dedupIndex.totals().stored).toBe(0);
  store('d1', 2);
  finished.resolve();
  await published;
  expect(two.dedupIndex.totals().stored).toBe(1);
  await publish();
  expect(two.dedupIndex.totals().stored).toBe(2);
});

it('sends only the devices that changed', async () => {
  const { two, store, publish } = await setUp();
  for (let device = 0; device < 500; device++) store(`d${device}`, 1);
  await publish();
  two.watermarks.stop();
  const devices: unknown[] = [];
  two.transport.onFrame('watermarks', (_peer, bytes) =>
    devices.push(...JSON.parse(bytes.subarray(1).toString()).devices),
  );
  store('d1', 2);
  await publish();
  await publish();
  expect(devices).toMatchObject([{ key: 'home/d1' }]);
});

it('sends everything to a new recipient and to one that was unreachable', async () => {
  const { network, one, two, three, store, publish } = await setUp();
  network.cut({ site: 'home', name: 'g1' }, { site: 'home', name: 'g2' });
  store('d1', 1);
  await publish();
  one.recipients.push('g3');
  network.mend();
  await publish();
  for (const { dedupIndex } of [two, three]) expect(dedupIndex.totals().stored).toBe(1);
});

it('sends everything again to a gateway that was connected before it listened', async () => {
  const { two, store, publish } = await setUp();
  two.watermarks.stop();
  store('d1', 1);
  await publish();
  two.watermarks.start();
  await publish();
  expect(two.dedupIndex.totals().stored).toBe(1);
});

it('counts and ignores invalid frames', async () => {
  const { one, two, publish } = await setUp();
  const frames = [
    '',
    '\x40{"v":1,"devices":[]}',
    '\x01{}',
    '\x01{"v":2,"devices":[]}',
    '\x01{"v":1,"devices":[{"key":1}]}',
  ];
  for (const frame of frames) one.transport.send('g2', 'watermarks', Buffer.from(frame));
  await publish();
  expect(two.watermarks.refused).toBe(frames.length);
  expect(two.dedupIndex.totals().sent).toBe(0);
});
