import { describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../../../core/time/index.ts';
import { DedupIndex } from '../../../../../gateway/pipeline/accounting/index.ts';
import { coverageOf } from '../../../../../gateway/pipeline/shards/standby/index.ts';
import {
  decodeWatermark,
  encodeWatermark,
  SettledTime,
  TransportWatermarks,
  WatermarkPublisher,
} from '../../../../../gateway/pipeline/shards/watermarks/index.ts';
import { MemoryNetwork } from '../../../../support/memory-transport.ts';

const NOW_MS = 1_800_000_000_000;

describe('watermarks between gateways', () => {
  async function setUp() {
    const clock = new VirtualClock(NOW_MS);
    const network = new MemoryNetwork(clock);
    const names = ['g1', 'g2', 'g3'];
    const sides = [];
    for (const name of names) {
      const transport = network.transport({ site: 'home', name });
      for (const other of names) if (other !== name) transport.setPeer({ name: other, host: 'memory', port: 1 });
      const recipients: string[] = [];
      const watermarks = new TransportWatermarks({ transport, clock, recipients: () => recipients });
      await transport.start();
      watermarks.start();
      sides.push({ name, transport, recipients, watermarks });
    }
    await clock.advance(10);
    const [one, two, three] = sides;
    return { clock, network, one: one!, two: two!, three: three! };
  }

  it('reach those that have to do with the shard, the newest in place of the one before', async () => {
    const { clock, one, two, three } = await setUp();
    one.recipients.push('g2');
    const told: [number, string][] = [];
    two.watermarks.onChange((shard, gateway) => told.push([shard, gateway]));
    one.watermarks.publish(7, Buffer.from('a'));
    one.watermarks.publish(7, Buffer.from('b'));
    await clock.advance(10);
    expect(told).toEqual([
      [7, 'g1'],
      [7, 'g1'],
    ]);
    expect([...two.watermarks.of(7)].map(([name, bytes]) => [name, Buffer.from(bytes).toString()])).toEqual([
      ['g1', 'b'],
    ]);
    expect(three.watermarks.of(7).size).toBe(0);
    expect(two.watermarks.of(8).size).toBe(0);
  });

  it('reach who has to do with the shard only now, and who could not be reached', async () => {
    const { clock, network, one, two, three } = await setUp();
    one.recipients.push('g2');
    network.cut({ site: 'home', name: 'g1' }, { site: 'home', name: 'g2' });
    await clock.advance(10);
    one.watermarks.publish(7, Buffer.from('a'));
    one.recipients.push('g3');
    network.mend();
    await clock.advance(2_000);
    for (const { watermarks } of [two, three]) expect(watermarks.of(7).get('g1')).toEqual(Buffer.from('a'));
  });

  it('are refused and counted when they are of no shard', async () => {
    const { clock, one, two } = await setUp();
    one.transport.send('g2', 'watermarks', Buffer.from([64, 1]));
    one.transport.send('g2', 'watermarks', Buffer.alloc(0));
    await clock.advance(10);
    expect(two.watermarks.counters).toMatchObject({ received: 0, refused: 2 });
  });
});

describe('what a watermark says', () => {
  const life = { site: 'home', device: 'd1', boot: 'b1' };

  it('comes back as it was, and nothing of another form is believed', () => {
    const dedupIndex = new DedupIndex();
    dedupIndex.take({ ...life, seq: 2 });
    dedupIndex.settle({ ...life, seq: 2 }, 'stored');
    const shard = [...Array(64).keys()].find((each) => dedupIndex.devicesIn(each) > 0) as number;
    const watermark = { settledMs: 5, devices: dedupIndex.fates(shard) };
    expect(decodeWatermark(encodeWatermark(watermark)!)).toMatchObject(watermark);
    const other = new DedupIndex();
    other.merge(shard, watermark.devices);
    other.merge((shard + 1) % 64, watermark.devices);
    expect(other.totals()).toMatchObject({ sent: 2, taken: 1, stored: 1, missing: 1 });
    for (const text of ['', '{}', '{"v":2,"settledMs":1,"devices":[]}', '{"v":1,"settledMs":-1,"devices":[]}']) {
      expect(decodeWatermark(Buffer.from(text))).toBeUndefined();
    }
  });

  it('is told when something was settled, and once more when time has passed it', () => {
    const dedupIndex = new DedupIndex();
    const told: number[] = [];
    let isWanted = false;
    const watermarks = { publish: (shard: number) => told.push(shard) };
    const publisher = new WatermarkPublisher({ dedupIndex, watermarks, isWanted: () => isWanted });
    publisher.round(NOW_MS, NOW_MS);
    expect(told).toEqual([]);
    dedupIndex.take({ ...life, seq: 1 });
    dedupIndex.settle({ ...life, seq: 1 }, 'stored');
    publisher.round(NOW_MS, NOW_MS);
    expect(told).toEqual([]);
    isWanted = true;
    publisher.round(NOW_MS, NOW_MS);
    expect(told).toHaveLength(1);
    for (let ms = 500; ms <= 5_000; ms += 500) publisher.round(NOW_MS + ms, NOW_MS + ms);
    expect(told).toHaveLength(2);
  });

  it('lets stand-bys forget what its owner has refused, though nothing more is settled', () => {
    const dedupIndex = new DedupIndex();
    const settled = new Map<number, number>();
    const publish = (shard: number, bytes: Uint8Array) => settled.set(shard, decodeWatermark(bytes)?.settledMs ?? 0);
    const publisher = new WatermarkPublisher({ dedupIndex, watermarks: { publish }, isWanted: () => true });
    dedupIndex.take({ ...life, seq: 1 });
    dedupIndex.settle({ ...life, seq: 1 }, 'stored');
    const shards = [...Array(64).keys()];
    const ofDevice = shards.find((shard) => dedupIndex.devicesIn(shard) > 0) as number;
    const refused = { topic: 'mesh/v1/home/d1/state', payload: Buffer.from('garbage'), receivedMs: NOW_MS + 10_000 };
    for (let ms = 0; ms <= 60_000; ms += 500) publisher.round(NOW_MS + ms, NOW_MS + ms);
    const deps = { dedupIndex: new DedupIndex(), settledMs: (shard: number) => settled.get(shard) };
    // Also in a shard of which nobody has heard anything else.
    for (const shard of [ofDevice, (ofDevice + 1) % 64]) {
      expect(coverageOf({ ...refused, shard }, NOW_MS + 60_000, deps)).toBe('covered');
    }
  });

  it('holds the time up to which all that came is stored', () => {
    const time = new SettledTime();
    expect(time.look(10, 0, 100)).toBe(0);
    expect(time.look(20, 9, 200)).toBe(0);
    expect(time.look(30, 10, 300)).toBe(100);
    expect(time.look(30, 30, 400)).toBe(400);
    for (let n = 0; n < 3_000; n++) expect(time.look(40 + n, 30, 500 + n)).toBe(400);
  });

  it('says nothing of a time that the clock was set back from', () => {
    const time = new SettledTime();
    expect(time.look(10, 10, 90_000)).toBe(90_000);
    expect(time.look(20, 10, 500)).toBe(0);
    expect(time.look(20, 20, 600)).toBe(600);
  });
});
