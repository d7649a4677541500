import { expect, it, onTestFinished, vi } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { RetryLaterError } from '../../../../core/clients/store-client/index.ts';
import { encodeRecord, RecordBuffer } from '../../../../gateway/pipeline/buffer/index.ts';
import { Circuit } from '../../../../gateway/pipeline/replication/circuit.ts';
import { progressBelow, RecentLatency, Replicator } from '../../../../gateway/pipeline/replication/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { MemoryLog } from '../../../support/memory-log.ts';
import { type Engine, influx2, type Reply, storeOn, V2_SETTINGS } from '../../outputs/mock-engines.ts';

const BACKOFF = { backoffMsMin: 10, backoffMsMax: 100 };
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Replicates a reading for each timestamp, on a clock that only the test advances. */
async function replicate(engine: Engine, settings: Record<string, string>, timestampsMs: number[]) {
  const clock = new VirtualClock();
  const log = new RecordBuffer({ log: new MemoryLog(), clock });
  for (const [seq, tsMs] of timestampsMs.entries()) {
    const reading = { site: 'home', device: 'd', boot: 'b', seq, tsMs, timeQuality: 'sync' as const };
    await log.append(encodeRecord({ type: 'reading', reading: { ...reading, metrics: { v: seq } } }));
  }
  const store = await storeOn(engine, settings);
  const write = vi.spyOn(store, 'writeReadings');
  const fates: string[] = [];
  const keepRejected = vi.fn(async () => {});
  const replicator = new Replicator({
    buffer: log,
    clock,
    stores: [store],
    consistency: 'all',
    start: progressBelow(0),
    ...BACKOFF,
    random: seededRandom(1),
    latency: new RecentLatency(),
    batchBytesMax: 10_000,
    lingerMs: 1,
    backfillRateMin: 1_000,
    backfillRateMax: 1_000,
    backfillLatencyMsMax: 1_000,
    liveLateMsMax: 60_000,
    handOffBytesMax: 1e9,
    keepRejected,
    onUnreadable() {},
    onStoreState() {},
    onMissed() {},
    onSettled: (_batch, _index, fate) => fates.push(fate),
  });
  replicator.start();
  onTestFinished(() => replicator.stop());
  await eventually(() => expect(clock.nextDueMs()).toBeDefined());
  clock.advance(1);
  return { clock, replicator, write, fates, keepRejected };
}

it('moves on past a point beyond retention', async () => {
  const { fates, keepRejected } = await replicate(influx2(new Set()), V2_SETTINGS, [5_000, 0, 6_000]);
  await eventually(() => expect(fates).toEqual(['stored', 'rejected', 'stored']));
  expect(keepRejected).toHaveBeenCalledExactlyOnceWith(
    [expect.objectContaining({ reason: expect.stringContaining('beyond retention') })],
    expect.anything(),
  );
});

it('keeps readings while the path is wrong, names the cause, and then stores them', async () => {
  let reply: Reply = {
    status: 400,
    body: 'remoteAddr: "127.0.0.1:1"; requestURI: /x/write; unsupported path requested',
  };
  const { clock, replicator, fates } = await replicate(() => reply, { driver: 'line-protocol' }, [5_000, 6_000]);
  await eventually(() => expect(replicator.isStoreUp).toBe(false));
  expect(replicator.status()[0]).toMatchObject({
    behind: 2,
    rejected: 0,
    fault: { code: 'STORE_MISCONFIGURED', reason: expect.stringContaining('HTTP 400: unsupported path requested') },
  });
  reply = { status: 204 };
  clock.advance(BACKOFF.backoffMsMax);
  await eventually(() => expect(fates).toEqual(['stored', 'stored']));
  expect(replicator.status()[0]).not.toHaveProperty('fault');
});

it('waits as long as Retry-After says', async () => {
  let reply: Reply = { status: 503, headers: { 'retry-after': '120' } };
  const { clock, replicator, write, fates } = await replicate(() => reply, V2_SETTINGS, [5_000]);
  await eventually(() => expect(replicator.isStoreUp).toBe(false));
  reply = { status: 204 };
  clock.advance(119_999);
  await turn();
  expect(write).toHaveBeenCalledTimes(1);
  clock.advance(1 + BACKOFF.backoffMsMax);
  await eventually(() => expect(fates).toEqual(['stored']));
});

it('keeps waiting although an in-flight write succeeds', async () => {
  const clock = new VirtualClock();
  const circuit = new Circuit({ clock, random: seededRandom(1), ...BACKOFF, onState() {} });
  const { signal } = new AbortController();
  const slow = Promise.withResolvers<void>();
  const attempt = vi.fn(async () => {}).mockRejectedValueOnce(new RetryLaterError('Over quota.', 60_000));
  const runs = [circuit.run(() => slow.promise, signal), circuit.run(attempt, signal)];
  await turn();
  slow.resolve();
  await turn();
  runs.push(circuit.run(attempt, signal));
  clock.advance(59_999);
  await turn();
  expect(attempt).toHaveBeenCalledTimes(1);
  clock.advance(1 + BACKOFF.backoffMsMax);
  await Promise.all(runs);
  expect(attempt).toHaveBeenCalledTimes(3);
});
