import { describe, expect, it } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { DeviceRegistry } from '../../../../gateway/devices/registry/index.ts';
import { DedupIndex, Tally } from '../../../../gateway/pipeline/accounting/index.ts';
import { decodeRecord, type Readable, RecordBuffer, recordPoint } from '../../../../gateway/pipeline/buffer/index.ts';
import { Intake } from '../../../../gateway/pipeline/ingest/index.ts';
import { SeriesTable } from '../../../../gateway/series/index.ts';
import { brokerHealth } from '../../../dashboards/support/mesh.ts';
import { MemoryLog } from '../../../support/memory-log.ts';

const NOW_MS = 1_800_000_000_000;
const TOPIC = '$shard/7/mesh/v1/home/d1/state';

function setUp({ clock = new VirtualClock(NOW_MS), knowsTime = (): boolean => true } = {}) {
  const log = new MemoryLog();
  const dedupIndex = new DedupIndex();
  const table = new SeriesTable();
  const registry = new DeviceRegistry(table);
  const unnumbered = { taken: 0, stored: 0, rejected: 0, buffered: 0, dropped: 0 };
  const tally = new Tally({ written: { stored: 0, rejected: 0 }, unnumbered });
  const refused: { topic: string; code: string }[] = [];
  const intake = new Intake(
    {
      clock,
      knowsTime,
      buffer: new RecordBuffer({ log, clock }),
      dedupIndex,
      tally,
      table,
      registry,
      onRefused: ({ topic, error }) => refused.push({ topic, code: error.code }),
    },
    0,
  );
  const take = (payload: unknown, topic = TOPIC): Promise<void> =>
    intake.take(topic, Buffer.from(typeof payload === 'string' ? payload : JSON.stringify(payload)));
  return { tally, log, dedupIndex, registry, refused, intake, take };
}

describe('Intake', () => {
  it('resolves only when the reading is durable', async () => {
    const { log, take, dedupIndex } = setUp();
    log.isHeld = true;
    let isTaken = false;
    const taken = take({ ts: NOW_MS, boot: 'b', seq: 1, temperature: 20 }).then(() => {
      isTaken = true;
    });
    await Promise.resolve();
    expect(isTaken).toBe(false);
    expect(dedupIndex.totals().taken).toBe(0);
    log.release();
    await taken;
    expect(dedupIndex.totals().taken).toBe(1);
  });

  it('reports unavailable sensors, even when a reading has nothing else', async () => {
    const { log, take, registry, refused } = setUp();
    await take({ ts: NOW_MS, boot: 'b', seq: 1, temperature: 20, humidity: 40 });
    await take({ ts: NOW_MS + 1, boot: 'b', seq: 2, temperature: null, humidity: null });
    expect(registry.get('home', 'd1')?.metrics).toEqual({ temperature: null, humidity: null });
    const [, second] = await log.read(0, 10_000);
    const { fields } = recordPoint(decodeRecord(second?.payload as Uint8Array) as Readable);
    expect(fields).toMatchObject({ unavailable_text: 'temperature humidity', seq: 2n });
    expect(refused).toEqual([]);
  });

  it("ingests a device's backlog, many readings per message, and treats none as live", async () => {
    const { take, dedupIndex, registry, refused } = setUp();
    await take({ ts: NOW_MS, boot: 'b', seq: 4, temperature: 20 });
    const kept = [
      { bn: 'home/d1/', bt: NOW_MS / 1_000 - 60, boot: 'b', seq: 1, n: 'temperature', v: 10 },
      { t: 1, seq: 2, n: 'temperature', vs: 'warm' },
      { t: 2, seq: 3, n: 'temperature', v: 12 },
    ];
    const topic = TOPIC.replace('state', 'backfill');
    await take(kept, topic);
    await take(kept, topic);
    expect(registry.get('home', 'd1')?.metrics).toEqual({ temperature: 20 });
    expect(refused).toEqual(Array(2).fill({ topic: 'mesh/v1/home/d1/state', code: 'READING_SCHEMA' }));
    expect(dedupIndex.totals()).toMatchObject({ sent: 4, taken: 3, dropped: 1, missing: 0 });
  });

  it('refuses a malformed backlog, and acknowledges it', async () => {
    const { take, refused } = setUp();
    const topic = TOPIC.replace('state', 'backfill');
    await take('hello', topic);
    await take({ no: 'list' }, topic);
    expect(refused.map(({ code }) => code)).toEqual(['READING_NOT_JSON', 'READING_SCHEMA']);
  });

  it('deduplicates a repeated reading, and acknowledges it', async () => {
    const { log, take, dedupIndex } = setUp();
    const reading = { ts: NOW_MS, boot: 'b', seq: 1, temperature: 20 };
    await take(reading);
    await take(reading);
    expect(log.nextPosition).toBe(1);
    expect(dedupIndex.totals()).toMatchObject({ sent: 1, taken: 1 });
    expect(dedupIndex.duplicates).toBe(1);
  });

  it('does not acknowledge a duplicate before the original is durable', async () => {
    const { log, take } = setUp();
    const reading = { ts: NOW_MS, boot: 'b', seq: 1, temperature: 20 };
    log.isHeld = true;
    const first = take(reading);
    let isTaken = false;
    const second = take(reading).then(() => {
      isTaken = true;
    });
    await new Promise(setImmediate);
    expect(isTaken).toBe(false);
    log.release();
    await Promise.all([first, second]);
    expect(log.nextPosition).toBe(1);
  });

  it('accepts a retry of a reading whose first append failed', async () => {
    const { log, take, dedupIndex } = setUp();
    const reading = { ts: NOW_MS, boot: 'b', seq: 1, temperature: 20 };
    log.failure = new LatticeError('DISK_FULL', 'no space');
    await expect(take(reading)).rejects.toMatchObject({ code: 'DISK_FULL' });
    expect(dedupIndex.totals().taken).toBe(0);
    log.failure = undefined;
    await take(reading);
    expect(dedupIndex.totals()).toMatchObject({ taken: 1 });
    expect(dedupIndex.duplicates).toBe(0);
  });

  it('accepts a retry of a reading that the log refused at once', async () => {
    const { log, take, dedupIndex } = setUp();
    const reading = { ts: NOW_MS, boot: 'b', seq: 1, temperature: 20 };
    const { appendRuns } = log;
    log.appendRuns = () => Promise.reject(new LatticeError('LOG_FULL', 'too much waits'));
    await expect(take(reading)).rejects.toMatchObject({ code: 'LOG_FULL' });
    log.appendRuns = appendRuns;
    await take(reading);
    expect(dedupIndex.totals()).toMatchObject({ taken: 1 });
  });

  it.each([
    ['no JSON', 'hello', 'READING_NOT_JSON'],
    ['nothing measured', { ts: NOW_MS }, 'READING_SCHEMA'],
    ['a stamp in the far future', { ts: NOW_MS + 3_600_000, temperature: 1 }, 'READING_STAMP_FUTURE'],
    ['1 MiB', `{"temperature":1,"pad":"${'x'.repeat(1024 * 1024)}"}`, 'READING_TOO_LARGE'],
    ['a text where the metric table has a number', { temperature: 'hot' }, 'READING_SCHEMA'],
  ])('refuses %s with a code, acknowledges it, and takes the next reading', async (_name, payload, code) => {
    const { log, take, refused, intake } = setUp();
    await take(payload);
    expect(refused).toEqual([{ topic: 'mesh/v1/home/d1/state', code }]);
    expect(intake.counters.refused).toBe(1);
    await take({ temperature: 20 });
    expect(log.nextPosition).toBe(1);
  });

  it('refuses no timestamp before it knows the time, nor any of the backlog up to then', async () => {
    const clock = new VirtualClock(NOW_MS - 86_400_000);
    let isKnown = false;
    const { intake, take, refused, dedupIndex } = setUp({ clock, knowsTime: () => isKnown });
    await take({ ts: NOW_MS, boot: 'b', seq: 1, temperature: 20 });
    const keptMs = clock.wallMs();
    isKnown = true;
    clock.setWallMs(NOW_MS);
    await intake.take(TOPIC, Buffer.from(JSON.stringify({ ts: NOW_MS, boot: 'b', seq: 2, temperature: 20 })), keptMs);
    expect(refused).toEqual([]);
    expect(dedupIndex.totals()).toMatchObject({ taken: 2, dropped: 0 });
    await take({ ts: NOW_MS + 3_600_000, boot: 'b', seq: 3, temperature: 20 });
    expect(refused).toMatchObject([{ code: 'READING_STAMP_FUTURE' }]);
  });

  it('uses the receive time for a reading without a timestamp', async () => {
    const { log, take } = setUp();
    await take({ temperature: 20 });
    const [record] = await log.read(0, 1000);
    expect(decodeRecord(record?.payload as Uint8Array)).toEqual({
      type: 'reading',
      reading: {
        site: 'home',
        device: 'd1',
        boot: undefined,
        seq: undefined,
        tsMs: NOW_MS,
        timeQuality: 'none',
        tieBreak: 1,
        metrics: { temperature: 20 },
      },
    });
  });

  it('records declared gaps in the accounting, and refuses a malformed one', async () => {
    const { take, dedupIndex, refused } = setUp();
    await take({ boot: 'b', seq: 5, temperature: 1 });
    await take({ boot: 'b', fromSeq: 1, toSeq: 4, cause: 'SHIM_RING_FULL' }, 'mesh/v1/home/d1/gap');
    expect(dedupIndex.totals()).toMatchObject({ sent: 5, dropped: 4, missing: 0 });
    await take({ boot: 'b' }, 'mesh/v1/home/d1/gap');
    expect(refused).toEqual([{ topic: 'mesh/v1/home/d1/gap', code: 'READING_SCHEMA' }]);
  });

  it('stores drops between brokers as a separate point', async () => {
    const { take, log, dedupIndex, refused } = setUp();
    const gap = { node: 'b1', to: 'b2', cause: 'age', count: 12, fromMs: NOW_MS - 2_000, toMs: NOW_MS };
    await take(gap, '$shard/3/mesh/v1/home/b1/linkgap');
    const [stored] = await log.read(0, 10_000);
    const record = decodeRecord(stored?.payload as Uint8Array);
    expect(record).toEqual({ type: 'linkgap', site: 'home', gap });
    expect(recordPoint(record as Readable)).toEqual({
      measurement: 'link_gap',
      tags: { site: 'home', node: 'b1', to: 'b2', cause: 'age' },
      fields: { count: 12, durationMs: 2_000 },
      timeNs: BigInt(NOW_MS) * 1_000_000n,
    });
    expect(dedupIndex.totals()).toMatchObject({ sent: 0, dropped: 0 });
    await take(gap, 'mesh/v1/home/d1/linkgap');
    expect(refused).toEqual([{ topic: 'mesh/v1/home/d1/linkgap', code: 'READING_SCHEMA' }]);
  });

  it('stores on and off as numbers and text, and shows the text', async () => {
    const { log, take, registry } = setUp();
    await take({ mode: 'off' });
    const [record] = await log.read(0, 1000);
    expect(recordPoint(decodeRecord(record?.payload as Uint8Array) as Readable).fields).toMatchObject({
      mode: 0,
      mode_text: 'off',
    });
    expect(registry.get('home', 'd1')?.metrics).toEqual({ mode: 'off' });
  });

  it('stores device health reports', async () => {
    const { take, registry } = setUp();
    await take('online', 'mesh/v1/home/d1/availability');
    await take({ name: 'Kitchen' }, 'mesh/v1/home/d1/meta');
    await take({ temperature: 20 });
    expect(registry.get('home', 'd1')).toMatchObject({
      availability: 'online',
      meta: { name: 'Kitchen' },
      metrics: { temperature: 20 },
    });
  });
});

describe('what a device may not do', () => {
  it('exceed its limit of metric names', async () => {
    const { take, refused, log } = setUp();
    for (let part = 0; part < 5; part++) {
      const metrics = Object.fromEntries(Array.from({ length: 250 }, (_, index) => [`m${part}_${index}`, 1]));
      await take(metrics);
    }
    expect(refused).toEqual([{ topic: 'mesh/v1/home/d1/state', code: 'READING_SCHEMA' }]);
    expect(log.nextPosition).toBe(4);
  });

  it("report another's health, or use an unknown topic kind", async () => {
    const { take, refused, log } = setUp();
    await take({ kind: 'gateway', node: 'gateway-1' }, 'mesh/v1/home/d1/health');
    await take({ temperature: 1 }, 'mesh/v1/home/d1/state/x');
    expect(refused.map(({ code }) => code)).toEqual(['READING_SCHEMA', 'TOPIC_INVALID']);
    expect(log.nextPosition).toBe(0);
  });

  it('declare a gap that ends before it begins', async () => {
    const { take, refused, dedupIndex } = setUp();
    await take({ boot: 'b', fromSeq: 9, toSeq: 1, cause: 'X' }, 'mesh/v1/home/d1/gap');
    expect(refused).toHaveLength(1);
    expect(dedupIndex.totals().dropped).toBe(0);
  });
});

describe('a refused reading that has a number', () => {
  it.each([
    ['a bad value', '{"boot":"b","seq":2,"temperature":{}}'],
    ['a stamp in the far future', `{"boot":"b","seq":2,"ts":${NOW_MS + 9e9},"temperature":1}`],
  ])('is declared dropped and not missing: %s', async (_name, payload) => {
    const { take, dedupIndex } = setUp();
    await take({ boot: 'b', seq: 1, temperature: 1 });
    await take(payload);
    await take({ boot: 'b', seq: 3, temperature: 1 });
    expect(dedupIndex.totals()).toMatchObject({ sent: 3, taken: 2, dropped: 1, missing: 0 });
  });
});

describe('readings without timestamp and number', () => {
  it('are two points, though they come in one millisecond', async () => {
    const { take, log } = setUp();
    await take({ temperature: 1 });
    await take({ temperature: 2 });
    const points = (await log.read(0, 10_000)).map(({ payload }) => recordPoint(decodeRecord(payload) as Readable));
    expect(new Set(points.map(({ timeNs }) => timeNs)).size).toBe(2);
  });
});

describe('a probe', () => {
  it('is buffered like any reading, but excluded from accounting and the fleet', async () => {
    const { log, take, dedupIndex, registry, tally } = setUp();
    await take({ ts: NOW_MS, probe: 7 }, 'mesh/v1/home/lattice-doctor-broker-1-1/state');
    expect(log.nextPosition).toBe(1);
    expect(tally.unnumbered.taken).toBe(0);
    expect(dedupIndex.totals()).toMatchObject({ sent: 0, taken: 0 });
    expect(registry.size).toBe(0);
    expect(registry.get('home', 'lattice-doctor-broker-1-1')?.metrics).toEqual({ probe: 7 });
  });
});

it('appends health reports together, except those of a process that has just started', async () => {
  const clock = new VirtualClock(NOW_MS);
  const { log, take, intake } = setUp({ clock });
  const report = (uptimeS: number) => take(brokerHealth('b1', [], { uptimeS }), 'mesh/v1/home/b1/health');
  for (const uptimeS of [5, 100, 105]) await report(uptimeS);
  expect(log.durablePosition).toBe(1);
  clock.advance(30_000);
  await expect.poll(() => log.durablePosition).toBe(3);
  await report(110);
  await intake.flushHealth();
  expect(log.durablePosition).toBe(4);
});
