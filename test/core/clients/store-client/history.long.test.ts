import { afterAll, beforeAll, expect, it } from 'vitest';
import { systemClock as clock } from '../../../../core/base/time/index.ts';
import {
  createReader,
  type EngineReader,
  hasPolicies,
  readBuckets,
  storeTargetSchema,
} from '../../../../core/clients/store-client/index.ts';
import { chartMeans } from '../../../../dashboards/console/feed/chart-means.ts';
import { readTexts } from '../../../../dashboards/console/feed/stored-texts.ts';
import {
  ask,
  PASSWORD,
  sendLines,
  startEmbedded,
  startInfluxd,
  startVictoriaMetrics,
  type TestServer,
  USERNAME,
} from '../../../store/servers.ts';
import { describeWithPeers, type Peer } from '../../../support/peers.ts';
import { dayWithBurst } from '../../history/means/memory-series.ts';

/** The mean of each of `readBuckets`, as [start in epoch ms, value]. */
async function readHistory(...args: Parameters<typeof readBuckets>): Promise<[number, number][]> {
  return (await readBuckets(...args)).map(({ startMs, mean }) => [startMs, mean]);
}

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
const ENGINES: [string, Peer[], () => Promise<TestServer>, number][] = [
  ['embedded', [], startEmbedded, Number.POSITIVE_INFINITY],
  ['influx', ['influxd'], startInfluxd, Number.POSITIVE_INFINITY],
  [
    'victoriametrics',
    ['victoria-metrics'],
    () => startVictoriaMetrics('-retentionPeriod=2y', '-search.latencyOffset=30s'),
    730 * DAY,
  ],
];

for (const [driver, peers, start, retentionMs] of ENGINES) {
  describeWithPeers(`reading from ${driver}`, peers, () => {
    let server: TestServer;
    let reader: EngineReader;
    let nowMs: number;
    let today: number;
    const history = (spanMs: number, bucketMs: number, metric = 'air.t-1') =>
      readHistory(
        reader,
        { measurement: 'reading', site: 'home', device: "o'1", metric, fromMs: nowMs - spanMs, toMs: nowMs + 999.5 },
        bucketMs,
      );
    const write = async (line: string, ms: number, rp?: string): Promise<void> => {
      const { status } = await sendLines(
        server.url,
        'lattice',
        `${line} ${ms}`,
        {},
        { precision: 'ms', ...(rp && { rp }) },
      );
      expect(status).toBe(204);
    };

    beforeAll(async () => {
      server = await start();
      const target = { driver, url: server.url, username: USERNAME, password: PASSWORD };
      reader = createReader(storeTargetSchema.parse(target), { clock });
      nowMs = Math.floor(Date.now() / 1_000) * 1_000;
      today = nowMs - (nowMs % DAY);
      await ask(server.url, { q: 'CREATE DATABASE lattice' });
    });
    afterAll(async () => {
      reader?.close();
      await server?.stop();
    });

    it('has no history and no readings at first', async () => {
      expect(await history(400 * DAY, DAY)).toEqual([]);
      expect(await reader.countReadings()).toMatchObject({ points: 0, numbered: 0 });
      expect(await reader.retentionMs()).toBe(retentionMs);
    });

    it('puts each reading into its bucket, up to the present second, and counts a repeated one once', async () => {
      const reading = (fields: string, ms: number) => write(`reading,site=home,device=o'1 ${fields},tq="sync"`, ms);
      await reading('air.t-1=1,seq=1i', nowMs - 5_000);
      await reading('air.t-1=3', nowMs - 4_001);
      await reading('air.t-1=7,airXt-1=0,seq=2i', nowMs);
      await reading('air.t-1=7,seq=2i', nowMs);
      await expect
        .poll(() => history(MINUTE, 1_000))
        .toEqual([
          [nowMs - 5_000, 2],
          [nowMs, 7],
        ]);
      await expect.poll(() => reader.countReadings()).toMatchObject({ points: 3, numbered: 2 });
      await expect.poll(() => reader.countReadings(() => false)).toMatchObject({ points: 3, numbered: 2 });
      expect(await reader.countReadings(undefined, [-Infinity, nowMs])).toMatchObject({ points: 2, numbered: 1 });
      expect(await reader.countReadings(undefined, [nowMs - 4_001, Infinity])).toMatchObject({
        points: 2,
        numbered: 1,
      });
      expect(await reader.countReadings(() => true)).toMatchObject({ points: 0, numbered: 0 });
    });

    it('fills the time before the raw readings from minute rollups, then from hour rollups', async () => {
      const usesPolicies = hasPolicies(storeTargetSchema.parse({ driver, url: server.url }));
      const rollup = async (level: string, ms: number, sum: number, count: number): Promise<void> => {
        const rest = `site=home,device=o'1 air.t-1_sum=${sum},air.t-1_count=${count}i`;
        if (!usesPolicies) return write(`rollup_${level},${rest}`, ms);
        await ask(server.url, { q: `CREATE RETENTION POLICY "${level}" ON lattice DURATION INF REPLICATION 1` });
        await write(`reading,${rest}`, ms, level);
      };
      await rollup('1m', today - 10 * DAY, 10, 1);
      await rollup('1m', today - 10 * DAY + MINUTE, 90, 3);
      await rollup('1h', today - 10 * DAY, 100, 4);
      await rollup('1h', today - 300 * DAY + HOUR, 8, 2);
      await expect
        .poll(async () => (await history(365 * DAY, DAY)).slice(0, 2))
        .toEqual([
          [today - 300 * DAY, 4],
          [today - 10 * DAY, 25],
        ]);
      expect((await history(12 * DAY, 30_000)).slice(0, 2)).toEqual([
        [today - 10 * DAY, 10],
        [today - 10 * DAY + MINUTE, 30],
      ]);
    });

    it('weights the means of a chart by time, in a day and in a year', async () => {
      const starts = [today - 200 * DAY, today - 2 * DAY];
      const lines = starts.flatMap(dayWithBurst).map(([ms, value]) => `reading,site=home,device=plug w=${value} ${ms}`);
      await sendLines(server.url, 'lattice', lines.join('\n'), {}, { precision: 'ms' });
      const range = { measurement: 'reading', site: 'home', device: 'plug', metric: 'w', toMs: today - DAY };
      const chart = (days: number) => chartMeans(reader, { ...range, fromMs: range.toMs - days * DAY }, DAY, nowMs);
      await expect.poll(() => chart(1)).toMatchObject({ overall: { mean: 11, coverage: 1 } });
      await expect
        .poll(() => chart(400))
        .toMatchObject({ buckets: [{ mean: 11 }, { mean: 11 }], overall: { mean: 11, coverage: 0.005 } });
    });

    it('lists every text of a bucket, with the latest last', async () => {
      const modes = [
        [0, 'idle'],
        [1, 'fault'],
        [2, 'heat'],
        [3, 'fault'],
        [DAY, 'idle'],
      ] as const;
      for (const [ms, mode] of modes)
        await write(`reading,site=home,device=o'1 n=1,mode_text="${mode}"`, today - 3 * DAY + ms);
      const range = {
        measurement: 'reading',
        site: 'home',
        device: "o'1",
        metric: 'mode',
        fromMs: today - 365 * DAY,
        toMs: today,
      };
      const days = (await readTexts(reader, range, DAY)).map(([ms, texts]) => [ms, texts.toSorted(), texts.at(-1)]);
      const stored = [
        [today - 3 * DAY, ['fault', 'heat', 'idle'], 'fault'],
        [today - 2 * DAY, ['idle'], 'idle'],
      ];
      expect(days).toEqual(driver === 'victoriametrics' ? [] : stored);
    });

    it('keeps the extremes of single readings in a year, from raw readings and from both rollups', async () => {
      const usesPolicies = hasPolicies(storeTargetSchema.parse({ driver, url: server.url }));
      const rollup = (level: string, ms: number, sum: number, count: number, min: number, max: number) => {
        const rest = `site=home,device=o'1 t_sum=${sum},t_count=${count}i,t_min=${min},t_max=${max},t_last=${min}`;
        return usesPolicies ? write(`reading,${rest}`, ms, level) : write(`rollup_${level},${rest}`, ms);
      };
      await rollup('1h', today - 300 * DAY, 90, 9, -40, 20);
      await rollup('1h', today - 300 * DAY + HOUR, 20, 1, 20, 20);
      // Of this hour, only the last minute is left.
      await rollup('1h', today - 10 * DAY, 120, 6, 5, 70);
      await rollup('1m', today - 10 * DAY + 59 * MINUTE, 20, 2, 5, 15);
      await rollup('1m', today - 9 * DAY, 30, 2, -1, 31);
      for (const [at, value] of [2, 85, 3].entries())
        await write(`reading,site=home,device=o'1 t=${value}`, today - 2 * DAY + at * 1_000);
      const buckets = async (days: number, bucketMs: number) => {
        const range = { measurement: 'reading', site: 'home', device: "o'1", metric: 't', toMs: today };
        const found = await readBuckets(reader, { ...range, fromMs: today - days * DAY }, bucketMs);
        return found.map(({ min, mean, max, count, last }) => [min, mean, max, count, last]);
      };
      const recent = [
        [5, 20, 70, 6, 5],
        [-1, 15, 31, 2, -1],
        [2, 30, 85, 3, 3],
      ];
      await expect.poll(() => buckets(365, DAY), { timeout: 60_000 }).toEqual([[-40, 11, 20, 10, 20], ...recent]);
      expect(await buckets(11, 30 * MINUTE)).toEqual(recent);
    });
  });
}
