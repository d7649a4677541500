import { describe, expect, it } from 'vitest';
import { shardOf } from '../../../../core/protocol/index.ts';
import { DedupIndex } from '../../../../gateway/pipeline/accounting/index.ts';

const device = { site: 'home', device: 'd1', boot: 'b1' };

describe('a full DedupIndex', () => {
  const store = (index: DedupIndex, names: string, seq: number): void => {
    for (const name of names) {
      expect(index.take({ ...device, device: name, seq })).toBe(true);
      index.settle({ ...device, device: name, seq }, 'stored');
    }
  };

  it('counts each reading of evicted devices once, also when a peer reports them', () => {
    const [index, peer] = [new DedupIndex(3), new DedupIndex()];
    for (const seq of [1, 2, 3]) for (const each of [index, peer]) store(each, 'abcde', seq);
    for (const name of 'abcde') index.merge(shardOf('home', name), peer.fates(shardOf('home', name)));
    expect(index.totals()).toEqual(peer.totals());
    store(index, 'e', 5);
    expect(index.totals().missing).toBe(1);
  });

  it('spares devices with buffered or missing readings', () => {
    const index = new DedupIndex(3);
    index.take({ ...device, seq: 1 });
    store(index, 'a', 2);
    store(index, 'bcdea', 1);
    expect(index.totals()).toMatchObject({ sent: 7, stored: 6, buffered: 1, missing: 0 });
  });
});

describe('DedupIndex', () => {
  it('reconciles: sent = taken + dropped + missing', () => {
    const dedupIndex = new DedupIndex();
    for (const seq of [1, 2, 3, 6, 10]) dedupIndex.take({ ...device, seq });
    dedupIndex.declareDropped(device, 4, 5);
    expect(dedupIndex.totals()).toEqual({
      sent: 10,
      taken: 5,
      dropped: 2,
      missing: 3,
      stored: 0,
      rejected: 0,
      buffered: 5,
    });
  });

  it('distinguishes ingested from new readings, by device, boot and number', () => {
    const dedupIndex = new DedupIndex();
    expect(dedupIndex.take({ ...device, seq: 1 })).toBe(true);
    expect(dedupIndex.take({ ...device, seq: 1 })).toBe(false);
    expect(dedupIndex.has({ ...device, seq: 1 })).toBe(true);
    expect(dedupIndex.has({ ...device, boot: 'b2', seq: 1 })).toBe(false);
    expect(dedupIndex.has({ ...device, site: 'other', seq: 1 })).toBe(false);
  });

  it('counts a reading that was declared dropped but still arrived as taken', () => {
    const dedupIndex = new DedupIndex();
    dedupIndex.declareDropped(device, 1, 3);
    dedupIndex.take({ ...device, seq: 2 });
    expect(dedupIndex.totals()).toMatchObject({ sent: 3, taken: 1, dropped: 2, missing: 0 });
  });

  it('counts the first numbers of a boot as missing until they come', () => {
    const dedupIndex = new DedupIndex();
    dedupIndex.take({ ...device, seq: 4 });
    expect(dedupIndex.totals().missing).toBe(3);
  });

  it('round-trips through a snapshot', () => {
    const dedupIndex = new DedupIndex();
    dedupIndex.take({ ...device, seq: 1 });
    dedupIndex.take({ ...device, seq: 3 });
    dedupIndex.declareDropped(device, 2, 2);
    dedupIndex.settle({ ...device, seq: 1 }, 'stored');
    dedupIndex.countDuplicate();
    const restored = DedupIndex.restore(JSON.parse(JSON.stringify(dedupIndex.snapshot())));
    expect(restored.totals()).toEqual(dedupIndex.totals());
    expect(restored.totals()).toMatchObject({ taken: 2, stored: 1, buffered: 1 });
    expect(restored.duplicates).toBe(1);
    expect(restored.take({ ...device, seq: 3 })).toBe(false);
  });

  it('stays bounded and keeps its totals when a device restarts all the time', () => {
    const dedupIndex = new DedupIndex();
    for (let boot = 0; boot < 1000; boot++) {
      dedupIndex.take({ ...device, boot: `b${boot}`, seq: 1 });
      dedupIndex.take({ ...device, boot: `b${boot}`, seq: 3 });
    }
    expect(dedupIndex.totals()).toMatchObject({ sent: 3000, taken: 2000, missing: 1000 });
    expect(dedupIndex.snapshot().devices[0]?.boots.length).toBe(16);
  });
});

it('omits a boot with more buffered readings than it can list, which would appear stored', () => {
  const dedupIndex = new DedupIndex();
  const life = { site: 'home', device: 'd1', boot: 'b1' };
  const shard = shardOf(life.site, life.device);
  // Ingest only the odd sequence numbers, and store none of them yet.
  for (let seq = 1; seq <= 400; seq += 2) dedupIndex.take({ ...life, seq });
  const other = new DedupIndex();
  other.merge(shard, dedupIndex.fates(shard));
  expect(other.isSettled({ ...life, seq: 1 })).toBe(false);
  for (let seq = 1; seq <= 400; seq += 2) dedupIndex.settle({ ...life, seq }, 'stored');
  other.merge(shard, dedupIndex.fates(shard));
  expect(other.isSettled({ ...life, seq: 1 })).toBe(true);
});
