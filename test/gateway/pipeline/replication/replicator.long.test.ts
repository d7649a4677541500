import { describe, expect, it, vi } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock, VirtualClock } from '../../../../core/base/time/index.ts';
import { WriteDeferral } from '../../../../core/clients/store-client/index.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import type { TimeSeriesStore, WriteResult } from '../../../../gateway/outputs/index.ts';
import { encodeRecord, encodeRecords, RecordBuffer } from '../../../../gateway/pipeline/buffer/index.ts';
import {
  type Consistency,
  progressBelow,
  RecentLatency,
  type ReplicationProgress,
  Replicator,
  type ReplicatorOptions,
} from '../../../../gateway/pipeline/replication/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { MemoryLog } from '../../../support/memory-log.ts';
import { batchOf } from '../../series/batch-of.ts';

function readingRecord(seq: number): Uint8Array {
  const reading = { site: 'home', device: 'd', boot: 'b', seq, tsMs: 1_800_000_000_000, timeQuality: 'sync' as const };
  return encodeRecord({ type: 'reading', reading: { ...reading, metrics: { temperature: seq } } });
}

class FakeStore implements TimeSeriesStore {
  readonly name: string;
  readonly written: bigint[] = [];
  failures = 0;
  /** Writes block on this promise. */
  gate: Promise<void> = Promise.resolve();
  /** Number of writes started. */
  begun = 0;
  reject: (point: Point) => string | undefined = () => undefined;

  constructor(name = 'fake') {
    this.name = name;
  }

  async write(points: readonly Point[]): Promise<WriteResult> {
    if (this.failures > 0) {
      this.failures--;
      throw new LatticeError('STORE_UNREACHABLE', 'away');
    }
    this.begun++;
    await this.gate;
    const rejected: WriteResult['rejected'] = [];
    points.forEach((point, index) => {
      const reason = this.reject(point);
      if (reason === undefined) this.written.push(point.fields['seq'] as bigint);
      else rejected.push({ index, reason });
    });
    return { rejected };
  }

  async query() {
    return [];
  }
  async ping() {}
  async probe() {
    return 'unknown' as const;
  }
  async ensureDatabase() {}
  async close() {}
}

interface SetUp {
  start?: ReplicationProgress;
  stores?: FakeStore[];
  consistency?: Consistency;
  log?: RecordBuffer;
  handOffBytesMax?: number;
  parts?: Partial<ReplicatorOptions>;
}

function setUp({
  start = progressBelow(0),
  stores = [new FakeStore()],
  consistency = 'majority',
  log = new RecordBuffer({ log: new MemoryLog(), clock: systemClock }),
  handOffBytesMax = Number.MAX_SAFE_INTEGER,
  parts = {},
}: SetUp = {}) {
  const [keepRejected, onUnreadable, onStoreState, onMissed] = [vi.fn(async () => {}), vi.fn(), vi.fn(), vi.fn()];
  const settled: [number, string][] = [];
  const copied: number[] = [];
  const replicator = new Replicator({
    buffer: log,
    stores,
    consistency,
    start,
    handOffBytesMax,
    liveLateMsMax: 60_000,
    clock: systemClock,
    random: seededRandom(1),
    latency: new RecentLatency(),
    batchBytesMax: 300,
    lingerMs: 0,
    backoffMsMin: 1,
    backoffMsMax: 4,
    backfillRateMin: 100_000,
    backfillRateMax: 100_000,
    backfillLatencyMsMax: 1_000,
    onSettled: (batch, index, fate) => settled.push([batch.seq[index] as number, fate]),
    onCopied: (to, { positions }) => to === stores[0] && copied.push(...positions.map((position) => position + 1)),
    keepRejected,
    onUnreadable,
    onStoreState,
    onMissed,
    ...parts,
  });
  const store = stores[0] as FakeStore;
  return { log, store, replicator, keepRejected, onUnreadable, onStoreState, onMissed, settled, copied };
}

async function fill(log: RecordBuffer, fromSeq: number, toSeq: number): Promise<void> {
  for (let seq = fromSeq; seq <= toSeq; seq++) await log.append(readingRecord(seq));
}

const seqs = (from: number, to: number): bigint[] =>
  Array.from({ length: to - from + 1 }, (_, at) => BigInt(from + at));
const inOrder = (written: readonly bigint[]): bigint[] => [...written].sort((one, other) => (one < other ? -1 : 1));

describe('a replicator with one store', () => {
  it('copies the buffer in order and advances only past stored records', async () => {
    const { log, store, replicator, copied } = setUp();
    await fill(log, 1, 20);
    replicator.start();
    await eventually(() => expect(replicator.position).toBe(20));
    expect(store.written).toEqual(seqs(1, 20));
    expect(copied.map(BigInt)).toEqual(seqs(1, 20));
    expect(replicator.counters.batches).toBeGreaterThan(1);
    await replicator.stop();
  });

  it('defers small writes to a local store until 5 s pass, a query arrives, they grow, or it stops', async () => {
    const [clock, deferral] = [new VirtualClock(), new WriteDeferral()];
    const stores = [Object.assign(new FakeStore(), { deferral })];
    const { log, store, replicator } = setUp({ stores, parts: { clock, batchBytesMax: 1_000_000 } });
    let last = 0;
    const add = async (count: number): Promise<void> => {
      const reading = {
        site: 'home',
        device: 'd',
        boot: 'b',
        tsMs: 1e12,
        timeQuality: 'sync',
        metrics: { t: 1 },
      } as const;
      const batch = batchOf(Array.from({ length: count }, () => ({ ...reading, seq: ++last })));
      await log.appendBlock({ run: encodeRecords(batch, []), batch, from: 0, others: [] }, true, () => {});
      await new Promise(setImmediate);
      clock.advance(100);
      await new Promise(setImmediate);
    };
    replicator.start();
    await add(1);
    for (const end of [() => clock.advance(5_000), () => deferral.flush(), () => add(500), () => replicator.stop()]) {
      await add(1);
      await add(1);
      expect(store.written).toHaveLength(last - 2);
      await end();
      await eventually(() => expect(store.written).toEqual(seqs(1, last)));
    }
    expect(store.begun).toBe(5);
  });

  it('writes a lone reading without lingering, and lingers for the next', async () => {
    const clock = new VirtualClock();
    const { log, store, replicator } = setUp({ parts: { clock, lingerMs: 50, batchBytesMax: 1_000_000 } });
    const add = async (seq: number): Promise<void> => {
      const batch = batchOf([
        { site: 'home', device: 'd', boot: 'b', tsMs: 1e12, timeQuality: 'sync', metrics: { t: 1 }, seq },
      ]);
      await log.appendBlock({ run: encodeRecords(batch, []), batch, from: 0, others: [] }, true, () => {});
      await new Promise(setImmediate);
    };
    replicator.start();
    await add(1);
    clock.advance(50);
    await eventually(() => expect(replicator.position).toBe(1));
    clock.advance(1_000);
    await add(2);
    await eventually(() => expect(replicator.position).toBe(2));
    await add(3);
    await add(4);
    clock.advance(50);
    await eventually(() => expect(store.written).toEqual(seqs(1, 4)));
    expect(store.begun).toBe(3);
    await replicator.stop();
  });

  it('backfills at full rate while no live records arrive', async () => {
    const clock = new VirtualClock(1_800_000_000_000);
    const rates = { backfillRateMin: 1_000, backfillRateMax: 200_000, liveLateMsMax: 2_000 };
    const { log, replicator } = setUp({ parts: { clock, batchBytesMax: 64 * 1_024, ...rates } });
    await fill(log, 1, 50_000);
    replicator.start();
    const startMs = clock.monotonicMs();
    while (replicator.position < 50_000) {
      clock.advance(10);
      await new Promise(setImmediate);
    }
    expect(clock.monotonicMs() - startMs).toBeLessThan(10_000);
    const stopping = replicator.stop();
    clock.advance(60_000);
    await stopping;
  });

  it('loses nothing in an outage, and reports it once', async () => {
    const { log, store, replicator, onStoreState } = setUp();
    store.failures = 5;
    await fill(log, 1, 1);
    replicator.start();
    await eventually(() => expect(replicator.position).toBe(1));
    expect(store.written).toEqual([1n]);
    expect(onStoreState.mock.calls.map(([, isUp]) => isUp)).toEqual([false, true]);
    await replicator.stop();
  });

  it('does not advance while the store is down, and stops on request', async () => {
    const { log, store, replicator } = setUp();
    store.failures = Number.POSITIVE_INFINITY;
    await fill(log, 1, 1);
    replicator.start();
    await eventually(() => expect(replicator.counters.retries).toBeGreaterThan(2));
    expect(replicator.isStoreUp).toBe(false);
    await replicator.stop();
    expect(replicator.position).toBe(0);
  });

  it('saves permanent rejections before it advances, and stores the rest', async () => {
    const { log, store, replicator, keepRejected, settled } = setUp();
    store.reject = (point) => (point.fields['seq'] === 2n ? 'field type conflict' : undefined);
    let isKept = (): void => {};
    keepRejected.mockImplementation(() => new Promise<void>((resolve) => (isKept = resolve)));
    await fill(log, 1, 3);
    replicator.start();
    await eventually(() => expect(keepRejected).toHaveBeenCalledOnce());
    expect(replicator.position).toBeLessThan(2);
    isKept();
    await eventually(() => expect(replicator.position).toBe(3));
    expect(store.written).toEqual([1n, 3n]);
    expect(keepRejected.mock.calls).toMatchObject([
      [[{ record: { reading: { seq: 2 } }, reason: 'field type conflict' }], store],
    ]);
    expect(settled).toEqual([
      [1, 'stored'],
      [2, 'rejected'],
      [3, 'stored'],
    ]);
    await replicator.stop();
  });

  it('reports unreadable records and continues', async () => {
    const { log, store, replicator, onUnreadable } = setUp();
    await fill(log, 1, 1);
    await log.append(Buffer.from('{"z":1}'));
    await fill(log, 2, 2);
    replicator.start();
    await eventually(() => expect(replicator.position).toBe(3));
    expect(store.written).toEqual([1n, 2n]);
    expect(onUnreadable).toHaveBeenCalledOnce();
    await replicator.stop();
  });

  it('resumes from the saved progress', async () => {
    const { log, store, replicator } = setUp({ start: progressBelow(2) });
    await fill(log, 1, 4);
    replicator.start();
    await eventually(() => expect(replicator.position).toBe(4));
    expect(store.written).toEqual([3n, 4n]);
    await replicator.stop();
  });

  it('writes live readings before a backlog, and resumes the backfill after a restart', async () => {
    const { log, store, replicator, settled } = setUp();
    let open = (): void => {};
    store.gate = new Promise((resolve) => (open = resolve));
    await fill(log, 1, 200);
    replicator.start();
    // Two backlog writes are in flight at once.
    await eventually(() => expect(store.begun).toBe(2));
    await fill(log, 201, 201);
    await eventually(() => expect(store.begun).toBe(3));
    open();
    await eventually(() => expect(store.written).toContain(201n));
    expect(store.written.indexOf(201n)).toBeLessThan(100);
    await replicator.stop();
    const before = replicator.progress();

    const again = setUp({ start: before, log, stores: [store] });
    again.replicator.start();
    await eventually(() => expect(again.replicator.position).toBe(201));
    await again.replicator.stop();
    expect(inOrder(store.written)).toEqual(seqs(1, 201));
    expect([...settled, ...again.settled]).toHaveLength(201);
  });

  it('does not skip ahead after a brief store stall', async () => {
    const { log, store, replicator } = setUp();
    const shut = (): (() => void) => {
      const { promise, resolve } = Promise.withResolvers<void>();
      store.gate = promise;
      return resolve;
    };
    replicator.start();
    await fill(log, 1, 1);
    await eventually(() => expect(replicator.position).toBe(1));
    const openFirst = shut();
    await fill(log, 2, 2);
    await eventually(() => expect(store.begun).toBe(2));
    await fill(log, 3, 200);
    const openSecond = shut();
    openFirst();
    await eventually(() => expect(store.begun).toBeGreaterThan(2));
    // Add a live reading, which would be written first if the replicator had skipped the backlog.
    await fill(log, 201, 201);
    for (let turn = 0; turn < 20; turn++) await new Promise(setImmediate);
    openSecond();
    await eventually(() => expect(replicator.position).toBe(201));
    expect(store.written).toEqual(seqs(1, 201));
    await replicator.stop();
  });
});

describe('backpressure', () => {
  const turn = (): Promise<void> => new Promise(setImmediate);

  /** Queues 1.2 MB behind a write to the first store, which blocks until `gate` resolves. */
  async function overloaded(stores: FakeStore[], consistency: Consistency) {
    const clock = new VirtualClock();
    const gate = Promise.withResolvers<void>();
    (stores[0] as FakeStore).gate = gate.promise;
    const log = new RecordBuffer({ log: new MemoryLog(), clock });
    const parts = { clock, batchBytesMax: 500_000, liveLateMsMax: 2_000 };
    const { replicator } = setUp({ log, stores, consistency, parts });
    replicator.start();
    for (let seq = 0; seq < 4; seq++) {
      const metrics = { text: 'x'.repeat(400_000) };
      const batch = batchOf([{ site: 's', device: 'd', boot: 'b', seq, tsMs: 1, timeQuality: 'sync', metrics }]);
      await log.appendBlock({ run: encodeRecords(batch, []), batch, from: 0, others: [] }, true, () => {});
      await turn();
    }
    const room = vi.fn();
    void replicator.waitForRoom(new AbortController().signal).then(room);
    await turn();
    return { clock, gate, room, log };
  }

  it('holds the feed back until a busy store has caught up, from memory', async () => {
    const store = new FakeStore();
    const { gate, room, log } = await overloaded([store], 'all');
    const read = vi.spyOn(log.log, 'read');
    expect(room).not.toHaveBeenCalled();
    gate.resolve();
    await eventually(() => expect(store.written).toEqual(seqs(0, 3)));
    expect([room.mock.calls.length, read.mock.calls.length]).toEqual([1, 0]);
  });

  it('lets the buffer take over when the store stalls', async () => {
    const { clock, room } = await overloaded([new FakeStore()], 'all');
    clock.advance(999);
    await turn();
    expect(room).not.toHaveBeenCalled();
    clock.advance(1);
    await turn();
    expect(room).toHaveBeenCalled();
  });

  it('does not wait for a store that the quorum does not need', async () => {
    const { room } = await overloaded([new FakeStore('a'), new FakeStore('b')], 'one');
    expect(room).toHaveBeenCalled();
  });
});

describe('a replicator with several stores', () => {
  const three = (): FakeStore[] => ['a', 'b', 'c'].map((name) => new FakeStore(name));

  it.each([
    { consistency: 'one', away: 2, settles: true },
    { consistency: 'majority', away: 1, settles: true },
    { consistency: 'majority', away: 2, settles: false },
    { consistency: 'all', away: 1, settles: false },
  ] as const)('counts by $consistency with $away of three away: $settles', async ({ consistency, away, settles }) => {
    const stores = three();
    for (const store of stores.slice(0, away)) store.failures = Number.POSITIVE_INFINITY;
    const { log, replicator, settled } = setUp({ stores, consistency });
    await fill(log, 1, 20);
    replicator.start();
    await eventually(() => expect(stores.at(-1)?.written).toEqual(seqs(1, 20)));
    if (settles) await eventually(() => expect(settled).toHaveLength(20));
    else expect(settled).toEqual([]);
    expect(replicator.isStoreUp).toBe(settles);
    // The log is kept until every store has the readings.
    for (const target of Object.values(replicator.progress().targets).slice(0, away)) expect(target.floor).toBe(0);
    for (const store of stores) store.failures = 0;
    await eventually(() => expect(stores.map(({ written }) => written.length)).toEqual([20, 20, 20]));
    await eventually(() => expect(settled).toHaveLength(20));
    await replicator.stop();
  });

  it('holds positionInOnline back for a slow store, but not for an offline one', async () => {
    const [fast, slow, offline] = [new FakeStore('a'), new FakeStore('b'), new FakeStore('c')];
    const gate = Promise.withResolvers<void>();
    slow.gate = gate.promise;
    offline.failures = Number.POSITIVE_INFINITY;
    const { log, replicator } = setUp({ stores: [fast, slow, offline], consistency: 'one' });
    await fill(log, 1, 20);
    replicator.start();
    await eventually(() => expect(replicator.position).toBe(20));
    expect(replicator.positionInOnline(3)).toBe(0);
    gate.resolve();
    await eventually(() => expect(replicator.positionInOnline(3)).toBe(20));
    await replicator.stop();
  });

  it('is rejected when every store that decided refused it, and stored when one has it', async () => {
    const stores = three();
    for (const store of stores) store.reject = ({ fields }) => (fields['seq'] === 3n ? 'no' : undefined);
    const [, , last] = stores as [FakeStore, FakeStore, FakeStore];
    last.reject = ({ fields }) => (fields['seq'] === 3n || fields['seq'] === 4n ? 'no' : undefined);
    const { log, replicator, settled, keepRejected } = setUp({ stores, consistency: 'all' });
    await fill(log, 1, 5);
    replicator.start();
    await eventually(() => expect(settled).toHaveLength(5));
    expect(settled.filter(([, fate]) => fate === 'rejected')).toEqual([[3, 'rejected']]);
    const letters = keepRejected.mock.calls as unknown as [unknown[], FakeStore][];
    expect(letters.flatMap(([rejected]) => rejected)).toHaveLength(3 + 1);
    await replicator.stop();
  });

  it('drops and counts, at the handoff limit, only records that the other stores have', async () => {
    const stores = three();
    const [lost] = stores as [FakeStore];
    lost.failures = Number.POSITIVE_INFINITY;
    const { log, replicator, onMissed } = setUp({ stores, handOffBytesMax: 300 });
    await fill(log, 1, 50);
    replicator.start();
    await eventually(() => expect(replicator.position).toBe(50));
    replicator.limitHandoff();
    const missed = replicator.status()[0]?.missed ?? 0;
    expect(missed).toBeGreaterThan(30);
    expect(missed).toBeLessThan(50);
    expect(onMissed.mock.calls).toEqual([[lost, missed]]);
    lost.failures = 0;
    await eventually(() => expect(replicator.status()[0]?.behind).toBe(0));
    // The store may have more than these readings, since earlier write attempts may have succeeded too.
    expect(lost.written).toEqual(expect.arrayContaining(seqs(missed + 1, 50)));
    await replicator.stop();
  });

  it('counts each reading once when the stores change between two starts', async () => {
    const [a, b] = three() as [FakeStore, FakeStore];
    b.failures = Number.POSITIVE_INFINITY;
    const both = setUp({ stores: [a, b], consistency: 'all' });
    await fill(both.log, 1, 10);
    both.replicator.start();
    await eventually(() => expect(a.written).toHaveLength(10));
    await both.replicator.stop();
    expect(both.settled).toEqual([]);

    const alone = setUp({ stores: [a], log: both.log, start: both.replicator.progress() });
    alone.replicator.start();
    await eventually(() => expect(alone.settled).toHaveLength(10));
    await alone.replicator.stop();
  });
});
