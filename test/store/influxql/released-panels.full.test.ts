import { afterAll, beforeAll, expect, test } from 'vitest';
import { replacer } from '../../../dashboards/grafana/templates.ts';
import { ask, sendLines, startEmbedded, type TestServer } from '../servers.ts';
import PANELS from './panels-0.3.0.json' with { type: 'json' };

/* The nested queries of the dashboards that release 0.3.0 pushed to Grafana, within a quarter of the default memory. */
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const END_MS = Date.parse('2026-01-01');
const db = 'lattice';
let store: TestServer;

beforeAll(async () => {
  store = await startEmbedded({ limits: { queryMemoryBytesMax: 32 * 1024 * 1024 } });
  for (const level of ['1m', '1h'])
    await ask(store.url, { q: `CREATE RETENTION POLICY "${level}" ON ${db} DURATION INF REPLICATION 1` });
});
afterAll(() => store.stop());

/** Writes a site's readings and hour rollups, and returns a function that runs a panel's query on them. */
async function siteOf(
  devices: number,
  spanMs: number,
  stepMs: number,
  fields: (step: number) => Record<string, number>,
) {
  const site = `site${devices}`;
  const lines = Array.from({ length: (devices * spanMs) / stepMs }, (_, at) => {
    const step = Math.floor(at / devices);
    const values = Object.entries(fields(step)).map(([name, value]) => `${name}=${value}`);
    return `reading,site=${site},device=d${at % devices} ${values},tq="sync" ${END_MS - spanMs + step * stepMs}000000`;
  });
  expect((await sendLines(store.url, db, lines.join('\n'))).status).toBe(204);
  const variables = { site, minutes: '1m', hours: '1h', raw: '1', metric: 'temperature' };
  const fill = replacer(variables, { nowMs: END_MS - 1, spanMs: spanMs - 1, interval: `${stepMs}ms` });
  const run = async (query: string): Promise<number[][]> => {
    const [{ error, series }] = JSON.parse((await ask(store.url, { q: fill(query), db, epoch: 'ms' })).text).results;
    expect(error).toBeUndefined();
    return series.map(({ values }: { values: number[][] }) => values.map(([, value]) => value));
  };
  const parts = Object.keys(fields(0)).flatMap((name) =>
    ['sum', 'count', 'max'].map((call) => `${call}(${name}) AS ${name}_${call}`),
  );
  await run(`SELECT ${parts} INTO "1h".reading FROM reading WHERE $timeFilter AND site = '$site' GROUP BY time(1h), *`);
  return run;
}

test.each([
  [5, 365],
  [50, 30],
])('Energy per day of %i hourly meters over %i days', async (meters, days) => {
  const run = await siteOf(meters, days * DAY_MS, HOUR_MS, (hour) => ({ energy: 8_000 + hour / 2 }));
  expect(await run(PANELS.daily['Energy per day'])).toEqual(Array(meters).fill([11.5, ...Array(days - 1).fill(12)]));
});

test.each([
  [25, 30 * DAY_MS, HOUR_MS],
  [200, HOUR_MS, 10_000],
])('all panels of Fleet at once, for %i sensors', async (sensors, spanMs, stepMs) => {
  const run = await siteOf(sensors, spanMs, stepMs, () => ({ temperature: 21, humidity: 40 }));
  const panels = await Promise.all(Object.values(PANELS.fleet).map(run));
  const lines = [60_000 / stepMs, 21, 40, 21].map((value) => Array(spanMs / stepMs).fill(value));
  expect(panels.map((panel) => panel.map(String))).toEqual(
    [...lines, [21]].map((line) => Array(sensors).fill(String(line))),
  );
});
