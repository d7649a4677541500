import { expect, it, onTestFinished, vi } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import type { ReadingPoint } from '../../../../core/protocol/index.ts';
import type { TimeSeriesStore } from '../../../../gateway/outputs/index.ts';
import { Partition } from '../../../../gateway/pipeline/accounting/partition.ts';
import { encodeRecord, RecordBuffer } from '../../../../gateway/pipeline/buffer/index.ts';
import {
  progressBelow,
  RecentLatency,
  Replicator,
  type ReplicatorOptions,
} from '../../../../gateway/pipeline/replication/index.ts';
import { MemoryLog } from '../../../support/memory-log.ts';

const FLUSH_MS = 15_000;
const REFUSED = 13;

/** A gateway's buffer, and a store whose crash loses writes younger than FLUSH_MS. */
function bench() {
  const clock = new VirtualClock();
  const log = new RecordBuffer({ log: new MemoryLog(), clock });
  const server = { generation: 1, isUp: true, samples: [] as { v: number; atMs: number }[] };
  const check = async () => {
    if (!server.isUp) throw new Error('down');
    return { generation: server.generation, flushMs: FLUSH_MS };
  };
  const write: TimeSeriesStore['write'] = async (points) => {
    const values = points.map((point) => (point as ReadingPoint).reading.seq as number);
    for (const v of values) if (v !== REFUSED) server.samples.push({ v, atMs: clock.monotonicMs() });
    return { rejected: values.flatMap((v, index) => (v === REFUSED ? [{ index, reason: 'no' }] : [])) };
  };
  const store = { name: 'vm', write, volatility: { check, current: check, warnings: () => [] } };
  const settled: [number, string][] = [];
  const keepRejected = vi.fn(async () => {});
  const latency = new RecentLatency();
  let next = 0;
  return {
    server,
    settled,
    keepRejected,
    latency,
    values: () => server.samples.map(({ v }) => v).sort((a, b) => a - b),
    crash() {
      server.generation++;
      server.samples = server.samples.filter(({ atMs }) => atMs + FLUSH_MS <= clock.monotonicMs());
    },
    async append(count: number) {
      for (const end = next + count; next < end; next++) {
        const reading = { site: 's', device: 'd', boot: 'b', seq: next, tsMs: clock.wallMs(), metrics: { v: 1 } };
        await log.append(encodeRecord({ type: 'reading', reading: { ...reading, timeQuality: 'sync' } }));
      }
    },
    async pass(ms: number) {
      for (let passed = 0; passed < ms; passed += 250) {
        clock.advance(250);
        await new Promise((resolve) => setImmediate(resolve));
      }
    },
    start(changes: Partial<ReplicatorOptions> = {}) {
      const replicator = new Replicator({
        buffer: log,
        clock,
        stores: [store as unknown as TimeSeriesStore],
        consistency: 'all',
        start: progressBelow(0),
        random: seededRandom(1),
        latency,
        batchBytesMax: 200,
        lingerMs: 1,
        backoffMsMin: 10,
        backoffMsMax: 100,
        backfillRateMin: 1_000,
        backfillRateMax: 1_000,
        backfillLatencyMsMax: 1_000,
        liveLateMsMax: 60_000,
        handOffBytesMax: 1e9,
        keepRejected,
        onUnreadable() {},
        onStoreState() {},
        onMissed() {},
        onSettled: (_batch, _index, fate, position) => settled.push([position, fate]),
        ...changes,
      });
      replicator.start();
      onTestFinished(() => replicator.stop());
      return replicator;
    },
  };
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, n) => n);

it('counts a write as stored only once the store has outlived it by its flush time', async () => {
  const { start, append, pass, values, settled, latency } = bench();
  const replicator = start();
  await append(10);
  await pass(FLUSH_MS);
  expect([values(), settled, replicator.position]).toEqual([upTo(10), [], 0]);
  expect(replicator.status()[0]).toMatchObject({ behind: 0, replay: { records: 10, resent: 0 } });
  await pass(4_000);
  expect([values(), replicator.position]).toEqual([upTo(10), 10]);
  expect(latency.percentiles().p99).toBeLessThan(2_000);
});

it('resends the window after a restart that no write noticed, and counts each record once', async () => {
  const { start, append, pass, crash, values, settled, keepRejected } = bench();
  const replicator = start();
  await append(10);
  await pass(20_000);
  await append(10);
  await pass(5_000);
  crash();
  await pass(FLUSH_MS);
  expect(replicator.position).toBe(10);
  await pass(6_000);
  expect(values()).toEqual(upTo(20).filter((v) => v !== REFUSED));
  expect(settled).toEqual(upTo(20).map((v) => [v, v === REFUSED ? 'rejected' : 'stored']));
  expect(keepRejected).toHaveBeenCalledOnce();
  expect(replicator.status()[0]).toMatchObject({ rejected: 1, replay: { records: 0, resent: 9 } });
});

it('keeps the window for as long as the store is down', async () => {
  const { start, append, pass, crash, values, server } = bench();
  const replicator = start();
  await append(5);
  await pass(1_000);
  crash();
  server.isUp = false;
  await pass(60_000);
  expect(replicator.position).toBe(0);
  server.isUp = true;
  await pass(20_000);
  expect([values(), replicator.position]).toEqual([upTo(5), 5]);
});

it('resends after a restart while the gateway was down', async () => {
  const { start, append, pass, crash, values } = bench();
  const first = start();
  await append(5);
  await pass(1_000);
  await first.stop();
  crash();
  const second = start({ start: first.progress() });
  await pass(20_000);
  expect([values(), second.position]).toEqual([upTo(5), 5]);
});

it('pauses writes at its limit, and drops nothing', async () => {
  const { start, append, pass, values } = bench();
  const replicator = start({ replayRecordsMax: 4, batchBytesMax: 1 });
  await append(10);
  await pass(10_000);
  expect(values()).toEqual(upTo(4));
  expect(replicator.status()[0]).toMatchObject({ behind: 6, replay: { records: 4, recordsMax: 4 } });
  await pass(50_000);
  expect([values(), replicator.position]).toEqual([upTo(10), 10]);
});

it("keeps a broker's cursor close behind a store that always settles late", () => {
  const partition = new Partition(0);
  const lag = 40;
  for (let position = 0; position < 1_000; position++) {
    partition.begin(position + 1, position).to = position + 1;
    partition.settle(position - lag);
    expect(position - partition.settledOffset).toBeLessThan(1.4 * lag);
  }
});
