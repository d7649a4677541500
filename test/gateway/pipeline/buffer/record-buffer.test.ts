import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { type StampedReading, shardOf, TIME_QUALITIES } from '../../../../core/protocol/index.ts';
import {
  decodeRecord,
  encodeRecord,
  encodeRecords,
  type Readable,
  RecordBuffer,
  recordsOf,
  type Slice,
} from '../../../../gateway/pipeline/buffer/index.ts';
import { MemoryLog } from '../../../support/memory-log.ts';
import { cases } from '../../../support/tier.ts';
import { batchOf } from '../../series/batch-of.ts';

const SYNC_MS = 2_000;
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const readingOf = (seq: number): StampedReading => ({
  site: 'home',
  device: `d${seq % 3}`,
  boot: `b${seq}`,
  seq,
  tsMs: 1_000 + seq,
  timeQuality: 'sync',
  metrics: { mode: `m${seq}`, power: seq / 2 },
});
const gapOf = (seq: number): Readable => {
  return { type: 'gap', site: 'home', device: 'd1', atMs: 0, gap: { boot: 'b', fromSeq: seq, toSeq: seq, cause: 'X' } };
};
const recordsIn = (slice: Slice | undefined) => slice && recordsOf(slice, [...slice.positions.keys()], slice.others);

function setUp(groupBytesMax?: number, busy?: { bytes: number; syncMs: number }) {
  const [log, clock] = [new MemoryLog(), new VirtualClock()];
  const buffer = new RecordBuffer({ log, clock, syncMs: SYNC_MS, groupBytesMax, ...(busy && { busy }) });
  const positions: number[] = [];
  const append = (seqs: number[], { isLazy = true, others = [] as Readable[] } = {}): Promise<void> => {
    const batch = batchOf(seqs.map(readingOf));
    const block = { run: encodeRecords(batch, others), batch, from: 0, others };
    return buffer.appendBlock(block, isLazy, (position) => positions.push(position));
  };
  const onDisk = async () =>
    (await log.read(0, 1e9)).map(({ position, payload }) => ({ position, record: decodeRecord(payload) }));
  return { log, clock, buffer, positions, append, onDisk };
}

it('encodes a batch as records that decode to its readings', async () => {
  const text = fc.oneof(
    fc.constantFrom('home', 'temperature', 'power'),
    fc.string({ unit: 'grapheme', size: 'large' }),
  );
  const optional = (max: number) => fc.option(fc.nat(max), { nil: undefined });
  const number = fc.oneof(
    fc.double({ noNaN: true, noDefaultInfinity: true }).filter((value) => !Object.is(value, -0)),
    fc.integer().map((n) => n / 100),
  );
  const reading = fc.record({
    site: text,
    device: text,
    boot: fc.option(text, { nil: undefined }),
    seq: optional(2 ** 31 - 1),
    tsMs: fc.integer({ min: 0, max: 2e12 }),
    timeQuality: fc.constantFrom(...TIME_QUALITIES),
    tieBreak: optional(999_999),
    isPlain: fc.constantFrom(true as const, undefined),
    shard: optional(63),
    metrics: fc.dictionary(
      text.filter((name) => name !== '__proto__'),
      fc.oneof(number, fc.boolean(), text),
      { maxKeys: 4 },
    ),
  });
  const valid = reading.filter(({ site, device, shard }) => shard !== shardOf(site, device));
  const property = fc.property(fc.array(valid, { maxLength: 4 }), (readings) => {
    const { bytes, offsets } = encodeRecords(batchOf(readings), [gapOf(1)]);
    const records = [...readings.map((one): Readable => ({ type: 'reading', reading: one })), gapOf(1)];
    expect(records.map((_, at) => decodeRecord(bytes.subarray(offsets[at], offsets[at + 1])))).toEqual(records);
  });
  await fc.assert(property, { seed: 1, numRuns: cases(200) });
});

it('serves lazy appends at once, and writes them in one sync later', async () => {
  const { log, clock, buffer, positions, append } = setUp();
  const write = vi.spyOn(log, 'appendRuns');
  await append([1, 2]);
  await append([3]);
  clock.advance(SYNC_MS - 1);
  await turn();
  expect([positions, buffer.end, log.durablePosition]).toEqual([[0, 2], 3, 0]);
  clock.advance(1);
  await turn();
  expect([log.durablePosition, write.mock.calls.length, clock.nextDueMs()]).toEqual([3, 1, undefined]);
});

it('gives the same records from memory as from disk, for every span', async () => {
  const { buffer, append, onDisk } = setUp();
  await append([1, 2, 3], { others: [gapOf(4)] });
  await append([], { others: [gapOf(5), gapOf(6)] });
  await append([7, 8], { isLazy: false });
  const all = await onDisk();
  expect(all).toHaveLength(8);
  for (let from = 0; from < 8; from++) {
    expect(recordsIn(buffer.recent.read({ from, to: 8 }, 1))).toEqual([all[from]]);
    for (let to = from + 1; to <= 8; to++)
      expect(recordsIn(buffer.recent.read({ from, to }, 1e6))).toEqual(all.slice(from, to));
  }
});

it('skips no record that is only on disk, and forgets old ones', async () => {
  const { buffer, append } = setUp();
  const spanFrom = (from: number) => buffer.recent.read({ from, to: buffer.end }, 1e6)?.span;
  await append([1, 2]);
  await buffer.append(encodeRecord(gapOf(3)));
  await append([4]);
  expect([0, 2, 3].map(spanFrom)).toEqual([{ from: 0, to: 2 }, undefined, { from: 3, to: 4 }]);
  buffer.recent.forgetBelow(2);
  expect([0, 3].map(spanFrom)).toEqual([undefined, { from: 3, to: 4 }]);
  for (let seq = 0; seq < 600; seq++) await append([seq]);
  expect([3, 600].map(spanFrom)).toEqual([undefined, { from: 600, to: 604 }]);
});

it('keeps the positions of lazy appends through a failed write, and takes nothing until they are on disk', async () => {
  const { log, clock, buffer, positions, append, onDisk } = setUp();
  await append([1, 2]);
  log.failure = new Error('disk full');
  await expect(append([3], { isLazy: false })).rejects.toBe(log.failure);
  await expect(append([4])).rejects.toBe(log.failure);
  expect([buffer.end, buffer.fault]).toEqual([2, log.failure]);
  log.failure = undefined;
  clock.advance(SYNC_MS);
  await turn();
  expect([log.durablePosition, buffer.fault]).toEqual([2, undefined]);
  await append([5], { isLazy: false });
  expect(positions).toEqual([0, 2]);
  expect(await onDisk()).toMatchObject([1, 2, 5].map((seq) => ({ record: { reading: { seq } } })));
});

it.each([
  { name: 'an append that waits for its sync', groupBytesMax: undefined, isLazy: false, end: 0 },
  { name: 'too many unsynced bytes', groupBytesMax: 10, isLazy: true, end: 1 },
])('makes a lazy append wait behind $name', async ({ groupBytesMax, isLazy, end }) => {
  const { log, buffer, positions, append } = setUp(groupBytesMax);
  log.isHeld = true;
  const appended = [append([1], { isLazy }), append([2])];
  await turn();
  expect(buffer.end).toBe(end);
  log.release();
  await Promise.all(appended);
  expect([positions, log.durablePosition]).toEqual([[0, 1], 2]);
});

it('syncs sooner once enough is unsynced', async () => {
  const { log, clock, append } = setUp(undefined, { bytes: 500, syncMs: 50 });
  const durable: number[] = [];
  for (const count of [1, 50, 1]) {
    await append([...Array(count).keys()]);
    clock.advance(50);
    await turn();
    durable.push(log.durablePosition);
  }
  expect(durable).toEqual([0, 51, 51]);
});

it('syncs a few urgent records after the shorter wait', async () => {
  const { clock, buffer, append, onDisk } = setUp(undefined, { bytes: 1e6, syncMs: 1 });
  await append([1]);
  buffer.syncSoon(true);
  clock.advance(1);
  await expect.poll(onDisk).toHaveLength(1);
});

it("frees its copy of a block after the sync, and leaves the caller's bytes intact", async () => {
  const { log, buffer } = setUp();
  const appendRuns = vi.spyOn(log, 'appendRuns');
  const batch = batchOf(Array.from({ length: 2_000 }, (_, seq) => readingOf(seq)));
  const { bytes, offsets } = encodeRecords(batch, []);
  await buffer.appendBlock(
    { run: { bytes, offsets: offsets.subarray(1) }, batch, from: 1, others: [] },
    false,
    () => {},
  );
  expect(appendRuns.mock.calls[0]?.[0][0]?.bytes).toHaveLength(0);
  const stored = Buffer.concat((await log.read(0, 1e9)).map(({ payload }) => payload));
  expect([stored.length > 0, stored.equals(bytes.subarray(offsets[1]))]).toEqual([true, true]);
});
