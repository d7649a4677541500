import { writeFile } from 'node:fs/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { DAY_MS, HOUR_MS } from '../../../core/base/time/units.ts';
import { type ExportRow, type ExportStart, parseEvent } from '../../../core/history/events.ts';
import { columnsOf, csvEncoder } from '../../../core/history/text-formats.ts';
import { displayUnit } from '../../../core/protocol/units/display.ts';
import type { Consumption, History } from '../../../dashboards/console/model/history.ts';
import { barsOf, coverOf, inUsUnits, type TimeRange } from '../../../dashboards/console/web/chart/figures.ts';
import { TestSite } from '../../support/in-process/index.ts';
import { sweep } from '../../support/tier.ts';
import { type ConsoleSession, logIn } from '../support/session.ts';

/** Half past midnight in Berlin, three days after its clocks went forward. */
const NOW_MS = Date.parse('2054-04-01T22:30Z');
const START_MS = NOW_MS - 40 * DAY_MS;
const STEP_MS = HOUR_MS / 2;
/** The meter counts 100 L an hour, which cost 0.20. */
const READINGS = Array.from({ length: 1 + (NOW_MS - START_MS) / STEP_MS }, (_, at) => ({
  timeMs: START_MS + at * STEP_MS,
  water: 9_000 + 50 * at,
  temperature: ((at * 37) % 101) / 4,
}));
const ZONES = ['Europe/Berlin', 'America/Chicago', 'Asia/Kathmandu'];
const SPANS_MS = [HOUR_MS, 6 * HOUR_MS, DAY_MS, 7 * DAY_MS, 30 * DAY_MS];

let site: TestSite;
let session: ConsoleSession;

beforeAll(async () => {
  site = await TestSite.start({ at: NOW_MS });
  const { node } = site;
  const rows = READINGS.map(({ timeMs, water, temperature }) => [new Date(timeMs).toJSON(), water, temperature]);
  await writeFile(`${node.dataDir}/barn.csv`, ['time,water,temperature', ...rows].join('\n'));
  await node.cli(`store import ${node.dataDir}/barn.csv --unit water=L`);
  await node.cli('price set barn:water 2 --per m3 --currency EUR --from 2054-01-01');
  session = await logIn(node);
});
afterAll(() => site?.destroy());

async function exported(body: object): Promise<{ start: ExportStart; rows: ExportRow[] }> {
  const response = await session.send('POST', '/api/gateway/data/export', { device: ['barn'], ...body });
  const events = String(response.body).trim().split('\n').map(parseEvent);
  expect(events.at(-1)).toMatchObject({ type: 'end' });
  return {
    start: events[0] as ExportStart,
    rows: events.flatMap((event) => (event.type === 'rows' ? event.rows : [])),
  };
}

const get = async <T>(path: string, query: object): Promise<T> =>
  (await session.send('GET', `${path}?${new URLSearchParams({ device: 'barn', ...query })}`)).body as T;
const column = (rows: readonly unknown[][], at: number): number[] => rows.map((row) => Number(row.at(at)));
const sum = (rows: readonly unknown[][], at: number): number => column(rows, at).reduce((all, each) => all + each, 0);
const boundsOf = (range: TimeRange) => ('fromMs' in range ? range : { fromMs: NOW_MS - range.spanMs, toMs: NOW_MS });
const barsIn = (range: TimeRange) =>
  get<Consumption>('/api/history/consumption', {
    metric: 'water',
    cost: true,
    ...barsOf(range).query,
    ...boundsOf(range),
  });

it('shows and downloads 7 days as 7 days, also across a change of the clocks', async () => {
  await site.node.cli('site set --time-zone Europe/Berlin --yes');
  const midnights = { fromMs: Date.parse('2054-03-01T00:00+01:00'), toMs: Date.parse('2054-03-08T00:00+01:00') };
  for (const range of [midnights, { spanMs: 7 * DAY_MS }]) {
    const request = { ...coverOf(range, boundsOf(range), true), metric: ['water'], every: '1d', cost: true };
    expect([(await barsIn(range)).periods.length, (await exported(request)).rows.length]).toEqual([7, 7]);
  }
});

it.each(ZONES)('gives a chart, its totals and its download the same figures in %s', async (zone) => {
  await site.node.cli(`site set --time-zone ${zone} --yes`);
  // The first zone is computed from the readings, and the others from stored consumption.
  if (zone !== ZONES[0]) await site.node.cli('jobs run consumption --wait');
  for (let seed = 0; seed < sweep(6, 40); seed++) {
    const random = seededRandom(1_000 * ZONES.indexOf(zone) + seed);
    const pick = <T>(all: readonly T[]): T => all[random.below(all.length)] as T;
    const [spanMs, grainMs, system] = [pick(SPANS_MS), pick([1_000, STEP_MS]), pick(['metric', 'us'] as const)];
    const toMs = NOW_MS - grainMs * random.below((9 * DAY_MS) / grainMs);
    const range = seed % 3 === 0 ? { spanMs } : { fromMs: toMs - spanMs - grainMs * random.below(40), toMs };
    const [bounds, every] = [boundsOf(range), pick(['15m', '1h', '1d', '1mo'])];
    const label = JSON.stringify({ seed, range, every, system });
    const download = async (metric: string, more: object): Promise<ExportRow[]> => {
      const { rows } = await exported({ ...coverOf(range, bounds, metric === 'water'), metric: [metric], ...more });
      return system === 'us' ? rows.map((row) => inUsUnits(row, undefined)) : rows;
    };

    const [bars, bill] = [await barsIn(range), await download('water', { every, cost: true })];
    const litres = displayUnit(system, 'water', 'L');
    const hours = (bounds.toMs - ('fromMs' in range ? range.fromMs : bars.periods[0]![0])) / HOUR_MS;
    expect([sum(bars.periods, 1), sum(bars.costs!, 0), sum(bill, 7), sum(bill, 13), bill[0]![8]], label).toEqual([
      ...[100 * hours, 0.2 * hours, litres.show(100 * hours), 0.2 * hours].map((each) => expect.closeTo(each, 3)),
      litres.symbol,
    ]);

    const { show, symbol } = displayUnit(system, 'temperature');
    const values = READINGS.flatMap(({ timeMs, temperature }) =>
      timeMs >= bounds.fromMs && timeMs < bounds.toMs ? show(temperature) : [],
    );
    const expected = [Math.min(...values), Math.max(...values), values.length];
    const { stats } = await get<History>('/api/history', { metric: 'temperature', ...bounds, toMs: bounds.toMs - 1 });
    const [raw, means] = [await download('temperature', {}), await download('temperature', { every })];
    expect([show(Math.min(...column(stats, 0))), show(Math.max(...column(stats, 1))), sum(stats, 2)], label).toEqual(
      expected,
    );
    expect([column(raw, 3), raw[0]![4]], label).toEqual([values, symbol]);
    const filled = means.filter((row) => row[6]);
    expect([Math.min(...column(filled, 3)), Math.max(...column(filled, 5)), sum(filled, 6)], label).toEqual(expected);

    const totals = { ...coverOf(range, bounds), metric: ['temperature'], every: 'day', above: -1, storedUnits: true };
    const { rows } = await exported(totals);
    expect([sum(rows, 6), sum(rows, -3)], label).toEqual([
      values.length,
      expect.closeTo((bounds.toMs - bounds.fromMs) / HOUR_MS, 3),
    ]);
  }
});

it('imports a download in US units as the stored values', async () => {
  const range = { from: new Date(NOW_MS - 3 * HOUR_MS).toJSON() };
  const { start, rows } = await exported(range);
  const { head, rows: encode } = csvEncoder(start, [...columnsOf(start), 'stored_unit']);
  const text = head + encode(rows.map((row) => inUsUnits(row, undefined)));
  expect(text).toMatch(/°F,°C.*gal,L/s);
  await writeFile(`${site.node.dataDir}/us.csv`, text);
  await site.node.cli(`store import ${site.node.dataDir}/us.csv --device copy`);
  const copy = await exported({ ...range, device: ['copy'] });
  expect(copy.rows).toEqual(rows.map((row) => row.with(1, 'copy')));
});

it('converts a difference of temperatures without the offset, and leaves an unclear one', () => {
  const row: ExportRow = [0, 'barn', 'rise', 5, '°C'];
  expect(['Δ°C', '?°C'].map((unit) => inUsUnits(row, unit).slice(3, 5))).toEqual([
    [9, '°F'],
    [5, '°C'],
  ]);
});
