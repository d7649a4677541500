import { expect, it } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS, VirtualClock } from '../../../core/base/time/index.ts';
import type { Traits } from '../../../core/history/index.ts';
import { weightedMeans } from '../../../core/history/means/weighted.ts';
import { parseExpression } from '../../../core/protocol/expression/index.ts';
import { storedHistory } from '../../../gateway/latest/index.ts';
import { Windows } from '../../../gateway/metrics/index.ts';
import { FLAGS, ReadingBatch, SeriesTable } from '../../../gateway/series/index.ts';
import { sweep } from '../../support/tier.ts';

const START_MS = Date.parse('2027-03-27T20:00:00Z');
const MEASURED: Traits = { counts: 'readings', isHeld: false, isCounter: false };
const TRAITS: Record<string, Traits> = {
  weight: MEASURED,
  energy: { ...MEASURED, isCounter: true },
  pump: { counts: 'starts', isHeld: true, isCounter: false },
  event: { counts: 'occurrences', isHeld: true, isCounter: false },
};

type Row = [atMs: number, value: number | string];

/** One device's windows, over a store that is an array. */
class Site {
  readonly clock = new VirtualClock(START_MS);
  readonly stored: Record<string, Row[]> = { weight: [], energy: [], pump: [], event: [] };
  readonly table = new SeriesTable();
  device = 'hive';
  isStoreUp = true;
  queries = 0;
  windows = this.start();

  start(): Windows {
    this.windows?.stop();
    this.windows = new Windows({
      clock: this.clock,
      timeZone: () => 'Europe/Berlin',
      traitsOf: (_, field) => TRAITS[field],
      history: {
        settled: async () => (this.isStoreUp ? undefined : Promise.reject(new Error('down'))),
        rows: (_, field, fromMs, toMs) => {
          this.queries++;
          return [this.stored[field].filter(([atMs]) => atMs >= fromMs && atMs < toMs)];
        },
      },
    });
    return this.windows;
  }

  send(metrics: Record<string, number | string>, tsMs = this.clock.wallMs(), seq?: number): void {
    for (const [field, value] of Object.entries(metrics)) {
      const rows = this.stored[field];
      rows.splice(rows.findLastIndex(([atMs]) => atMs <= tsMs) + 1, 0, [tsMs, value]);
    }
    this.repeat(metrics, tsMs, seq);
  }

  /** A reading that the store does not get. */
  repeat(metrics: Record<string, number | string>, tsMs: number, seq?: number): void {
    const [batch, { device }] = [new ReadingBatch(), this];
    const reading = {
      site: 's',
      device,
      boot: seq === undefined ? undefined : 'b',
      seq,
      tsMs,
      metrics,
      timeQuality: 'sync' as const,
    };
    batch.append(this.table.rowOf('s', device).shapeOf(metrics), reading, this.clock.wallMs(), FLAGS.live);
    this.windows.note(device, batch, 0);
  }

  async value(text: string): Promise<number | undefined | null> {
    const input = parseExpression(text).references.at(-1)!;
    this.windows.read(this.device, input.metric, input);
    await this.windows.idle();
    return this.windows.read(this.device, input.metric, input);
  }
}

/** The time-weighted mean that an export gives for a period, and the share of it that is known. */
async function exported(rows: Row[], fromMs: number, toMs: number) {
  const summaries = (rows as [number, number][]).map(([timeMs, last]) => ({
    timeMs,
    widthMs: 0,
    min: last,
    max: last,
    sum: last,
    count: 1,
    last,
  }));
  const periods = { at: () => ({ fromMs, toMs }) };
  return (await Array.fromAsync(weightedMeans([summaries], periods, { fromMs, toMs }, toMs)))[0];
}

it.each(
  sweep(
    [1, 2, 3],
    Array.from({ length: 30 }, (_, at) => at + 1),
  ),
)('agrees with a plain model through gaps, resets, late readings, restarts and renames, seed %i', async (seed) => {
  const [random, site] = [seededRandom(seed), new Site()];
  const { clock, stored } = site;
  const periodMs = [10_000, MINUTE_MS, 10 * MINUTE_MS][seed % 3];
  /** What the meter has really counted, and the readings after which the device was off. */
  const [used, offAfter] = [new Map<number, number>(), new Set<number>()];
  const seen = { known: 0, unknown: 0, resets: 0, late: 0 };
  let [weight, energy, total, pump, sinceReset, gapRound] = [40, 500, 0, 0, 0, 0];
  const waiting: [Record<string, number | string>, number][] = [];
  for (let round = 0; round < 400; round++) {
    // Exports take two outages in short succession for the sensor's pace.
    if (round > gapRound + 50 && sinceReset > 5 && !waiting[0] && random.below(40) === 0) {
      gapRound = round;
      offAfter.add(clock.wallMs());
      clock.advance(5 * periodMs + (10 + random.below(80)) * MINUTE_MS);
      sinceReset = 0;
    }
    clock.advance(periodMs);
    const [nowMs, step] = [clock.wallMs(), 1 + random.below(2)];
    const isReset = sinceReset++ > 12 && energy > 100 && random.below(40) === 0;
    if (isReset) [sinceReset, seen.resets] = [0, seen.resets + 1];
    [weight, energy, total] = [weight + (random.below(21) - 10) / 10, (isReset ? 0 : energy) + step, total + step];
    if (random.below(4) === 0) pump = 1 - pump;
    used.set(nowMs, total);
    const metrics = {
      weight,
      energy,
      pump,
      ...(random.below(9) === 0 && { event: random.below(2) ? 'Swarm' : 'lid' }),
    };
    if (round > 20 && sinceReset > 5 && random.below(30) === 0) {
      waiting.push([metrics, nowMs]);
      continue;
    }
    site.send(metrics);
    seen.late += waiting.length;
    for (const late of waiting.splice(0)) site.send(...late);
    if (random.below(40) === 0) site.start();
    if (random.below(60) === 0) site.windows.forget(new Set([site.table.rowOf('s', site.device).shard]));
    if (random.below(60) === 0) {
      site.windows.drop(site.device, `${site.device}x`);
      site.device += 'x';
    }

    if (round % 2 === 0) continue;
    const startMs = nowMs - (nowMs % MINUTE_MS) - 59 * MINUTE_MS;
    const inside = (field: string, fromMs = startMs) =>
      stored[field].filter(([atMs]) => atMs >= fromMs) as [number, number][];
    const before = (field: string) =>
      stored[field].findLast(([atMs]) => atMs < startMs) as [number, number] | undefined;
    // A reading counts until the next, or before an outage for one period.
    const base = (field: string) => {
      const row = before(field);
      return row && (!offAfter.has(row[0]) || row[0] + periodMs >= startMs) ? row : undefined;
    };
    const from = (field: string) => base(field) ?? inside(field)[0];
    const ifLong = (value: number) => (nowMs - from('weight')[0] >= (nowMs - startMs) / 2 ? value : undefined);
    const { mean = weight, coverage = 0 } = (await exported(stored['weight'], startMs, nowMs)) ?? {};
    const ifCovered = (value: number) => (coverage >= 0.5 ? value : undefined);
    const isHeld =
      base('weight') &&
      inside('weight')[0][0] > startMs &&
      !(offAfter.has(base('weight')![0]) && base('weight')![0] + periodMs === startMs);
    const weights = [...(isHeld ? [base('weight')!] : []), ...inside('weight')].map(([, value]) => value);
    const starts = (fromMs: number) =>
      stored['pump'].filter(([atMs, value], at, all) => atMs >= fromMs && value === 1 && all[at - 1]?.[1] !== 1).length;
    const midnightMs = Temporal.Instant.fromEpochMilliseconds(nowMs)
      .toZonedDateTimeISO('Europe/Berlin')
      .startOfDay().epochMilliseconds;
    const expected = {
      'change(weight, 1h)': ifLong(weight - from('weight')[1]),
      'rate(weight, 1h)': ifLong(((weight - from('weight')[1]) * HOUR_MS) / (nowMs - from('weight')[0])),
      'change(energy, 1h)': ifLong(total - used.get(from('energy')[0])!),
      'mean(weight, 1h)': ifCovered(mean),
      'min(weight, 1h)': ifCovered(Math.min(...weights)),
      'max(weight, 1h)': ifCovered(Math.max(...weights)),
      'count(weight, 1h)': before('weight') && inside('weight').length,
      ...(starts(startMs) > 0 && { 'count(pump, 1h)': starts(startMs) }),
      ...(starts(midnightMs) > 0 && { 'count(pump, today)': starts(midnightMs) }),
      ...(metrics.event && {
        'count(event, 1h)': inside('event').length,
        'count(event == swarm, 1h)': inside('event').filter(([, value]) => String(value) === 'Swarm').length,
      }),
    };
    for (const [text, model] of Object.entries(expected)) {
      const [value, label] = [await site.value(text), `${text} in round ${round}`];
      seen[model === undefined ? 'unknown' : 'known']++;
      if (model === undefined) expect(value, label).toBeUndefined();
      else expect(value, label).toBeCloseTo(model, 6);
    }
  }
  for (const [what, count] of Object.entries(seen)) expect(count, what).toBeGreaterThan(0);
});

it('keeps a few kilobytes, whatever the rate, and follows readings without the store', async () => {
  const site = new Site();
  await site.value('change(weight, 1m)');
  const [{ queries }, bytes] = [site, process.memoryUsage().arrayBuffers];
  const batch = new ReadingBatch();
  const reading = { site: 's', device: 'hive', boot: undefined, seq: undefined, tsMs: 0, timeQuality: 'sync' as const };
  batch.append(site.table.rowOf('s', 'hive').shapeOf({ weight: 0 }), { ...reading, metrics: { weight: 0 } });
  for (let at = 0; at <= 300_000; at++) {
    batch.tsMs[0] = batch.receivedMs[0] = START_MS + 20 * at;
    batch.values[0] = at;
    site.windows.note('hive', batch, 0);
  }
  expect(process.memoryUsage().arrayBuffers - bytes).toBeLessThan(50_000);
  expect([await site.value('change(weight, 1m)'), site.queries]).toEqual([2_951, queries]);
});

it('counts a retried reading once', async () => {
  const site = new Site();
  await site.value('count(event, 1h)');
  site.send({ event: 'lid' }, START_MS, 1);
  site.repeat({ event: 'lid' }, START_MS + 500, 1);
  site.send({ event: 'lid' }, START_MS + 1_000);
  site.repeat({ event: 'lid' }, START_MS + 1_000);
  expect(await site.value('count(event, 1h)')).toBe(2);
});

it('ages without readings: a count falls to 0, and a mean becomes unknown', async () => {
  const site = new Site();
  for (let minute = 0; minute < 20; minute++) site.send({ weight: 5, event: 'lid' }, START_MS - minute * MINUTE_MS);
  const values = async () => [await site.value('count(event, 10m)'), await site.value('mean(weight, 10m)')];
  expect(await values()).toEqual([10, 5]);
  site.clock.advance(6 * MINUTE_MS);
  expect(await values()).toEqual([4, undefined]);
  site.clock.advance(6 * MINUTE_MS);
  expect(await values()).toEqual([0, undefined]);
});

it('runs on the arriving readings while the store is down, and refills afterwards', async () => {
  const site = new Site();
  site.send({ event: 'lid' }, START_MS - HOUR_MS);
  site.isStoreUp = false;
  await site.value('count(event, 1d)');
  site.send({ event: 'lid' });
  expect(await site.value('count(event, 1d)')).toBe(1);
  site.isStoreUp = true;
  site.clock.advance(MINUTE_MS);
  expect(await site.value('count(event, 1d)')).toBe(2);
});

it('forgets a window that nothing reads', async () => {
  const site = new Site();
  await site.value('max(weight, 1h)');
  site.clock.advance(DAY_MS / 24);
  expect(site.windows.size).toBe(0);
});

it("fills a formula's window for a backlog", async () => {
  const [site, input] = [new Site(), parseExpression('count(event, 1h)').references[1]];
  for (let minute = 240; minute > 120; minute--) site.stored['event'].push([START_MS - minute * MINUTE_MS, 'lid']);
  site.windows.read('hive', 'event', input, true);
  await site.windows.idle();
  const [batch, metrics, tsMs] = [new ReadingBatch(), { event: 'lid' }, START_MS - 2 * HOUR_MS];
  const reading = { site: 's', device: 'hive', boot: undefined, seq: undefined, timeQuality: 'sync' as const };
  batch.append(site.table.rowOf('s', 'hive').shapeOf(metrics), { ...reading, tsMs, metrics });
  site.windows.stage('hive', input, batch, 0, 'lid');
  expect(site.windows.read('hive', 'event', input, true)).toBe(60);
});

it('waits for a store that confirms writes only after its flush', async () => {
  const [clock, replicator] = [new VirtualClock(START_MS), { position: 0, isStoreUp: true }];
  const buffer = { end: 5, fault: undefined, refusal: undefined, sync: async () => {} };
  const volatility = { current: async () => ({ generation: 0, flushMs: 15_000 }) };
  const settled = storedHistory({ clock } as never, { buffer, replicator }, volatility).settled();
  const result = settled.then(() => replicator.position, String);
  clock.setTimer(16_000, () => Object.assign(replicator, { position: 5 }));
  for (let step = 0; step < 170; step++) {
    await new Promise(setImmediate);
    clock.advance(100);
  }
  expect(await result).toBe(5);
});
