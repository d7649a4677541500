import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { firstOf } from '../../support/tier.ts';
import { startGroup } from '../group/stores.ts';
import { ask, sendLines, startEmbedded } from '../servers.ts';

/** One dense series among many sparse ones. `v` is the time, and no two points share it. */
const POINTS = Array.from({ length: 90_000 }, (_, n) => ({
  time: n + 1,
  device: n % 3 === 0 ? 'dense' : `s${String(n % 200).padStart(3, '0')}`,
}));
const DEVICES = [...new Set(POINTS.map(({ device }) => device))].sort();
const TIMES = POINTS.map(({ time }) => time);
const BY_DEVICE = Map.groupBy(POINTS, ({ device }) => device);
const timesOf = (device: string): number[] => BY_DEVICE.get(device)?.map(({ time }) => time) ?? [];
/** Store limits that are too small to hold any of the long results at once. */
const limits = { queryMemoryBytesMax: 20 * 1024 * 1024, queryRowsMax: 30_000, gatherBytesMax: 1_000_000 };

interface Series {
  name: string;
  tags?: { device: string };
  values: number[][];
}

describe.each(firstOf(['one store', 'a group']))('results that do not fit into memory, from %s', (kind) => {
  let url: string;
  let stop: () => Promise<void>;

  beforeAll(async () => {
    const started = await (kind === 'a group' ? startGroup(2, { copies: 1, limits }) : startEmbedded({ limits }));
    url = 'url' in started ? started.url : (started.urls[0] as string);
    stop = started.stop;
    const lines = POINTS.map(({ time, device }) => `m,device=${device} v=${time} ${time}`);
    expect((await sendLines(url, 'lattice', `${lines.join('\n')}\nn v=7 7`)).status).toBe(204);
  });
  afterAll(() => stop());

  async function seriesOf(q: string): Promise<Series[]> {
    const [result] = JSON.parse((await ask(url, { q, db: 'lattice', epoch: 'ns' })).text).results;
    expect(result.error).toBeUndefined();
    return result.series;
  }
  const last = ({ values }: Series): string => values.map((row) => row.at(-1)).join();

  test.each(
    firstOf([
      ['SELECT * FROM m', TIMES],
      ['SELECT * FROM m ORDER BY time DESC', TIMES.toReversed()],
      ['SELECT v FROM m WHERE v % 7 != 0 AND time > 40000', TIMES.filter((time) => time % 7 !== 0 && time > 40_000)],
      ['SELECT v FROM m LIMIT 40000 OFFSET 45000', TIMES.slice(45_000, 85_000)],
      ["SELECT v FROM m WHERE device = 'dense' ORDER BY time DESC", timesOf('dense').toReversed()],
    ]),
  )('%s', async (q, expected) => {
    expect((await seriesOf(q)).map(last)).toEqual([expected.join()]);
  });

  test('raw rows by tag, of two measurements', async () => {
    const series = await seriesOf('SELECT v FROM n, m GROUP BY device');
    expect(series.map((one) => [one.name, one.tags?.device, last(one)])).toEqual([
      ...DEVICES.map((device) => ['m', device, timesOf(device).join()]),
      ['n', '', '7'],
    ]);
  });

  test('filled windows by tag, descending and within SLIMIT', async () => {
    const series = await seriesOf(
      'SELECT count(v) FROM m WHERE time >= 0 AND time < 90000 GROUP BY time(180ns), device ORDER BY time DESC SLIMIT 150 SOFFSET 3',
    );
    const expected = DEVICES.slice(3, 153).map((device) => {
      const windows = Map.groupBy(timesOf(device), (time) => Math.floor(time / 180));
      return [device, Array.from({ length: 500 }, (_, at) => windows.get(499 - at)?.length ?? 0).join()];
    });
    expect(series.map((one) => [one.tags?.device, last(one)])).toEqual(expected.toReversed());
  });

  test('a transformation by tag', async () => {
    const series = await seriesOf("SELECT difference(v) FROM m WHERE device != 'dense' GROUP BY device");
    const differences = (times: number[]) => times.slice(1).map((time, at) => time - (times[at] as number));
    expect(series.map(last)).toEqual(DEVICES.slice(1).map((device) => differences(timesOf(device)).join()));
  });

  test.each(
    firstOf([
      ['SELECT count(v) FROM (SELECT * FROM m)', 90_000],
      ["SELECT count(d) FROM (SELECT difference(v) AS d FROM m WHERE device != 'dense' GROUP BY device)", 60_000 - 200],
      [
        'SELECT sum(n) FROM (SELECT count(v) AS n FROM m WHERE time >= 0 AND time <= 90000 GROUP BY time(180ns), device)',
        90_000,
      ],
    ]),
  )('%s', async (q, expected) => {
    expect((await seriesOf(q)).map(last)).toEqual([String(expected)]);
  });

  test('INTO another measurement, and into its own source', async () => {
    expect((await seriesOf('SELECT v INTO copy FROM m GROUP BY *')).map(last)).toEqual(['90000']);
    expect((await seriesOf('SELECT v + 1 AS v INTO copy FROM copy GROUP BY *')).map(last)).toEqual(['90000']);
    expect((await seriesOf('SELECT sum(v) FROM copy')).map(last)).toEqual([String((90_000 * 90_003) / 2)]);
  });
});
