import { expect, it } from 'vitest';
import { type ReadOptions, readImport } from '../../../core/imports/read.ts';
import { openTextFile } from '../../../core/inputs/data-files/index.ts';
import { parseLines } from '../../../core/inputs/line-protocol/index.ts';

const HOUR_MS = 3_600_000;
const START_MS = Date.parse('2025-06-14T00:00+02:00');
const BERLIN = new Intl.DateTimeFormat('sv', { timeZone: 'Europe/Berlin', dateStyle: 'short', timeStyle: 'short' });
const local = (ms: number) => BERLIN.format(ms);
const hour = (at: number) => local(START_MS + at * HOUR_MS);
const USES = [2, 1, 3, 1, 4, 2];

async function imported(lines: string[], options: ReadOptions = {}, zone = 'Europe/Berlin') {
  const file = openTextFile('m.csv', { unreadable: 'USAGE', bytes: Buffer.from(lines.join('\n')) });
  const { pieces, units } = await readImport(file, options, 'home', zone);
  const points: Record<string, number[][]> = {};
  for await (const { text } of pieces)
    parseLines(Buffer.from(text), {
      malformed: () => expect.unreachable(),
      line({ names, values, stamp = 0n }): undefined {
        for (const [at, name] of names.entries())
          points[name] = [...(points[name] ?? []), [Number(stamp / 1_000_000n), Number(values[at])]].sort();
      },
    });
  return { points, units, skipped: file.report.skipped, warnings: file.report.warnings.join('\n') };
}
const hourly = (heading: string, values: unknown[], options?: ReadOptions) =>
  imported([`time,${heading}`, ...values.map((value, at) => `${hour(at)},${value}`)], options);
const fromStart = (values: number[], startMs = START_MS) => values.map((value, at) => [startMs + at * HOUR_MS, value]);

it.each([
  ['Import kWh', USES, 'kWh', 'amount'],
  ['Import kWh', [900, 901, 903], 'kWh', 'total'],
  ['Import kWh', [900, 901, 899, 902, 900], 'kWh', undefined],
  ['Yield (Wh)', [0, 1, 2, 4, 5, 6, 0, 1, 3, 4, 6, 7, 0], 'Wh', undefined],
  ['Import K Wh', USES, 'kWh', 'amount'],
  ['Consumo_kWh', USES, 'kWh', 'amount'],
  ['KWH 60 Forbruk', USES, 'kWh', 'amount'],
  ['Energy (Wh)', USES, 'kWh', 'amount'],
  ['Usage (m³)', USES, 'm³', 'amount'],
  ['Usage,Units', USES.map((use) => `${use},kwh`), 'kWh', 'amount'],
  ['Battery (kWh)', USES, 'kWh', undefined],
  ['Depth (cm)', USES, 'cm', undefined],
  ...['Price per kWh', 'Price (EUR/MWh)', 'cost_kwh', 'Water in', 'Level min'].map((each) => [each, USES] as const),
])('understands %s with %j', async (heading, values, unit = undefined, kind = undefined) => {
  const { units } = await hourly(heading, values);
  expect([units[0]?.unit, units[0]?.kind]).toEqual([unit, kind]);
});

it('asks for what it cannot tell, and takes the answer', async () => {
  expect((await hourly('Import kWh', [1, 2, 3])).warnings).toContain('--kind');
  expect((await hourly('Usage', USES)).warnings).toContain('--unit "Usage=kWh"');
  expect((await hourly('Usage', USES, { unit: ['Usage=kWh'] })).units).toMatchObject([{ unit: 'kWh', kind: 'amount' }]);
  expect((await hourly('Import kWh', USES, { kind: ['net'] })).units[0]).not.toHaveProperty('kind');
});

it.each(['Current phase A,x', 'Current A,Current B', 'Load (A),Load (B)', 'Temp phase C,x', 'Energy phase A,x'])(
  'finds no unit in %s',
  async (headings) => {
    const { points, units } = await hourly(headings, ['1,2']);
    expect([Object.keys(points), units]).toEqual([headings.split(','), []]);
  },
);

const SHAPES: [string, (from: string, to: string) => string][] = [
  ['From,To', (from, to) => `${from},${to}`],
  ['Period', (from, to) => `${from} - ${to}`],
  ['Van datum,Van tijdstip,Tot datum,Tot tijdstip', (from, to) => `${from} ${to}`.replaceAll(' ', ',')],
  ['Datum,Zeit von,Zeit bis', (from, to) => `${from.replace(' ', ',')},${to.slice(11)}`],
];
it.each(SHAPES)('counts each interval of %s once, across clock changes, in any order', async (headings, cells) => {
  for (const day of ['2025-03-30T00:00+01:00', '2025-10-26T00:00+02:00', '2025-06-14T21:00+02:00'])
    for (const stepMs of [HOUR_MS, HOUR_MS / 4]) {
      const [fromMs, length] = [Date.parse(day), (8 * HOUR_MS) / stepMs];
      const truth = Array.from({ length }, (_, at) => [fromMs + at * stepMs, 1 + ((at * 7) % 5)] as const);
      const rows = truth.map(([ms, use]) => `${cells(local(ms), local(ms + stepMs))},${use}`);
      const total = `${cells(local(fromMs), local(fromMs + 8 * HOUR_MS))},${truth.reduce((sum, [, use]) => sum + use, 0)}`;
      const byClock = rows.toSorted((a, b) => a.slice(0, 16).localeCompare(b.slice(0, 16)));
      for (const lines of [
        [...rows, total],
        [total, ...rows],
        [...rows.toReversed(), total],
        byClock,
        [...rows, ...rows.slice(-1)],
      ]) {
        const { points, skipped } = await imported([`${headings},Import kWh`, ...lines]);
        expect([points['Import kWh'], skipped], lines.join('\n')).toEqual([truth, 0]);
      }
    }
});

it('reports an overlapping row that the others do not add up to', async () => {
  const rows = USES.map((use, at) => `${hour(at)},${hour(at + 1)},${use}`);
  const { points, skipped } = await imported(['From,To,Value', ...rows, `${hour(4)},${hour(9)},50`]);
  expect([points['Value'], skipped]).toEqual([fromStart(USES), 1]);
});

it('skips the total of days whose last date is included', async () => {
  const rows = ['2025-06-14,2025-06-14,2', '2025-06-15,2025-06-15,3', '2025-06-14,2025-06-15,5'];
  expect((await imported(['From,To,kWh', ...rows])).points['kWh']?.map(([, use]) => use)).toEqual([2, 3]);
});

it.each([
  ['26/10/2025', '2025-10-25T23:00Z', ['01:00:00', '02:00:00 (CEST)', '02:00:00 (CET)', '03:00:00', '04:00:00']],
  ['30/03/2025', '2025-03-29T23:00Z', ['00:00:00', '01:00:00 (CET)', '03:00:00 (CEST)', '04:00:00', '05:00:00']],
])("reads ENTSO-E's prices of %s at a site in another zone", async (day, start, times) => {
  const rows = times.slice(1).map((end, at) => `"${day} ${times[at]} - ${day} ${end}","BZN|AT","${at}"`);
  const { points, warnings } = await imported(['"MTU (CET/CEST)","Area","Price (EUR/MWh)"', ...rows], {}, 'UTC');
  expect([points['Price (EUR/MWh)'], warnings]).toEqual([fromStart([0, 1, 2, 3], Date.parse(start)), '']);
});

it('accepts an empty row for the hour that the clocks skip', async () => {
  const rows = ['5', '', '6'].map((price, at) => `30.03.2025 0${at + 1}:00 - 30.03.2025 0${at + 2}:00,${price}`);
  expect((await imported(['MTU,Price', ...rows])).points['Price']).toEqual(fromStart([5, 6], Date.parse('2025-03-30')));
});

it.each([
  ['Read Date and End Time', USES],
  ['Time', [USES, USES, USES, USES].flat()],
])('times amounts under %s at their start, and totals when they were read', async (heading, uses) => {
  const rows = uses.map((use, at) => `${hour(at + 1)},${use},${900 + at}`);
  const { points } = await imported([`${heading},Import kWh,Index kWh`, ...rows]);
  expect([points['Import kWh'], points['Index kWh']?.[0]]).toEqual([fromStart(uses), [START_MS + HOUR_MS, 900]]);
});

it('places the 25 numbered hours of a day', async () => {
  const uses = Array.from({ length: 25 }, (_, at) => at % 3);
  const { points } = await imported(['Fecha;Hora;kWh', ...uses.map((use, at) => `26/10/2025;${at + 1};${use}`)]);
  expect(points['kWh']).toEqual(fromStart(uses, Date.parse('2025-10-26T00:00+02:00')));
});

it('refuses two tables side by side', async () => {
  const row = `${hour(0)},${hour(1)},1,${hour(0)},${hour(24)},9`;
  const rest = [1, 2].map((at) => `${hour(at)},${hour(at + 1)},1,,,`);
  await expect(imported(['From,To,Value,From,To,Value', row, ...rest])).rejects.toThrow('its own file');
});

it('reads a load curve whose unit stands above the header', async () => {
  const watts = [USES, USES, USES, USES].flat();
  const rows = watts.map((each, at) => `${hour(at + 1)};${each}`);
  const { points, units } = await imported(['PRM;Date de debut;Unite', '1;14/06/2025;W', 'Horodate;Valeur', ...rows]);
  expect([points['Valeur'], units[0]?.unit]).toEqual([fromStart(watts), 'W']);
});

it('counts a steady small load, and a row with a remark under an empty heading', async () => {
  const uses = [0.069, 0.07, 0.069, 0.069];
  const rows = uses.map((use, at) => `${hour(at)};${use};${at === 1 ? 'estimated' : ''};`);
  const { points, units } = await imported(['Time;Usage kWh;;', ...rows]);
  expect([points['Usage kWh'], units[0]?.kind]).toEqual([fromStart(uses), 'amount']);
});

it.each<[string, (at: number) => unknown]>([
  ['From', hour],
  ['Time', (at) => START_MS / 1_000 + at * 3_600],
  ['Date', (at) => 45_822 + at / 24],
])('finds an end that precedes %s', async (heading, time) => {
  const rows = USES.map((use, at) => `${use},${time(at + 1)},${time(at)}`);
  const { points } = await imported([`kWh,To,${heading}`, ...rows, `13,${time(6)},${time(0)}`]);
  expect(points['kWh']).toEqual(fromStart(USES));
});

it('says how it read the times, and takes the other reading', async () => {
  expect((await hourly('Import kWh', USES)).warnings).toMatch(/read as the starts.*--times end/);
  for (const heading of ['Import kWh', 'Price']) {
    const { points, warnings } = await hourly(heading, USES, { times: 'end' });
    expect([points[heading], warnings]).toEqual([
      fromStart(USES, START_MS - HOUR_MS),
      expect.not.stringContaining('--times'),
    ]);
  }
  const ended = ['End,kWh', ...USES.map((use, at) => `${hour(at)},${use}`)];
  expect((await imported(ended)).warnings).toMatch(/read as the ends.*--times start/);
  expect((await imported(ended, { times: 'start' })).points['kWh']).toEqual(fromStart(USES));
});

it('times a column alike before and after its unit is given', async () => {
  const lines = ['End,Usage,Index', ...USES.map((use, at) => `${hour(at + 1)},${use},${900 + at}`)];
  for (const unit of [[], ['Usage=kWh']]) {
    const { points } = await imported(lines, { unit });
    expect([points['Usage'], points['Index']?.[0]]).toEqual([fromStart(USES), [START_MS + HOUR_MS, 900]]);
  }
});

const intervals = (cells: (use: number, at: number) => unknown = (use) => use) =>
  USES.map((use, at) => `${hour(at)},${hour(at + 1)},${cells(use, at)}`);

it('skips a total that has no end, above or below its rows', async () => {
  for (const lines of [
    [...intervals(), `${hour(0)},,13`],
    [`${hour(0)},Total,13`, ...intervals()],
  ])
    expect((await imported(['From,To,kWh', ...lines])).points['kWh']).toEqual(fromStart(USES));
});

it('keeps overlapping rows of other things than meters', async () => {
  const rows = USES.map((use, at) => `${hour(at)},${hour(at + 3)},${use}`);
  const { points, skipped } = await imported(['Start,End,Depth', ...rows]);
  expect([points['Depth'], skipped]).toEqual([fromStart(USES), 0]);
  expect((await imported(['Start,End,Depth', ...rows], { kind: ['amount'] })).skipped).toBeGreaterThan(0);
});

it('counts an amount once where two downloads meet, and refuses two amounts for one time', async () => {
  const rows = USES.map((use, at) => `${hour(at)},${use}`);
  const { points } = await imported(['Time,Import kWh', ...rows.slice(0, 3), ...rows.slice(2)]);
  expect(points['Import kWh']).toEqual(fromStart(USES));
  const revised = ['Time,Import kWh', ...rows, `${hour(5)},7`];
  await expect(imported(revised)).rejects.toThrow(/line 8: .*line 7.*--one-series/);
  expect((await imported(revised, { oneSeries: true })).points['Import kWh']).toHaveLength(7);
});

it('moves a row without an amount like the others, so that a later download overwrites them', async () => {
  const rows = [...USES, ...USES].map((use, at) => `${hour(at + 1)},${at === 2 ? ',missing' : `${use},read`}`);
  expect((await imported(['End,kWh,Status', ...rows])).warnings).not.toContain('1 ns');
});

it('takes no similar bills for meter readings', async () => {
  const rows = ['2025-06-14,2025-07-14,300', '2025-07-14,2025-08-14,302', '2025-08-14,2025-09-14,305'];
  const { units, warnings } = await imported(['From,To,Usage kWh', ...rows]);
  expect([units[0]?.kind, warnings]).toEqual([undefined, expect.stringContaining('--kind')]);
});

it.each<[string, (from: string, to: string, use: number) => string]>([
  ['kWh,Start time,End time', (from, to, use) => `${use},${from},${to}`],
  ['End time,Start time,kWh', (from, to, use) => `${to},${from},${use}`],
])('finds the start in Date,%s', async (headings, cells) => {
  const rows = USES.map((use, at) => `2025-06-14,${cells(hour(at + 18).slice(11), hour(at + 19).slice(11), use)}`);
  const { points } = await imported([`Date,${headings}`, ...rows]);
  expect(points['kWh']).toEqual(fromStart(USES, START_MS + 18 * HOUR_MS));
});

it.each<[string, (use: number) => string]>([
  ['Antal,Enhed', (use) => `${use},KWH`],
  ['Enhed,Kvalitet,Antal', (use) => `kWh,ok,${use}.5`],
])('finds the unit of %s', async (headings, cells) => {
  expect((await imported([`From,To,${headings}`, ...intervals(cells)])).units).toMatchObject([
    { unit: 'kWh', kind: 'amount' },
  ]);
});

it('gives a unit to neither of two columns that it may belong to', async () => {
  const rows = intervals((use) => `kWh,ok,${use},${use}.5`);
  expect((await imported(['From,To,Enhed,Kvalitet,Antal,Beløb', ...rows])).units).toEqual([]);
});

it.each(['$#', '-£#', '# €'])('takes a cost such as %s for no name of a series', async (cost) => {
  const uses = [USES, USES, USES, USES].flat();
  const cells = uses.map((use) => `${use},${cost.replace('#', `0.${use}0`)}`);
  const { points, warnings } = await hourly('kWh,Cost', cells);
  expect([points['kWh'], warnings]).toEqual([fromStart(uses), expect.not.stringContaining('Cost')]);
});

it('separates the directions, if one follows the other', async () => {
  const rows = [...intervals((use) => `Import,${use}`), ...intervals((use) => `Export,${use + 5}`)];
  expect((await imported(['From,To,Direction,kWh', ...rows])).points['Import.kWh']).toEqual(fromStart(USES));
});

it('refuses points that may group thousands', async () => {
  await expect(hourly('Usage Wh', ['750', '1.250', '980'])).rejects.toThrow(/line 3: .*"1.250".*--decimal comma/);
  for (const values of [
    ['2', '1.250', '3'],
    ['750', '1.250', '0.5'],
  ])
    expect((await hourly('Usage Wh', values)).warnings).not.toContain('--decimal');
});

it("reads Australia's NEM12 in market time, without the days that have no data", async () => {
  const uses = Array.from({ length: 48 }, (_, at) => USES[at % 6] as number);
  const day = (date: string, values: number[], quality = 'A') => `300,${date},${values},${quality},,,20251007000000,`;
  const records = [
    '200,1234567890,E1B1,1,E1,N1,77,KWH,30,',
    day('20251005', uses, 'V'),
    '400,1,48,A,,',
    day(
      '20251006',
      uses.map(() => 0),
      'N',
    ),
    '200,1234567890,E1B1,2,B1,N1,77,kWh,30,',
    day('20251005', uses.toReversed()),
  ];
  const timed = (values: number[]) => values.map((use, at) => [Date.parse('2025-10-05T00:00+10:00') + at * 1.8e6, use]);
  for (const lines of [records, ['100,NEM12,202510070000,FROM,TO', ...records, '900']]) {
    const { points, units, skipped } = await imported(lines, {}, 'Australia/Sydney');
    expect([points, skipped]).toEqual([{ E1: timed(uses), B1: timed(uses.toReversed()) }, 0]);
    expect(units).toMatchObject(
      ['E1', 'B1'].map((metric) => ({ device: '1234567890', metric, unit: 'kWh', kind: 'amount' })),
    );
  }
  await expect(imported([...records, day('20251006', uses.slice(1))])).rejects.toThrow(/line 7: .*48 values/);
});

it('finds From and To that a spreadsheet saved as numbers', async () => {
  const rows = USES.map((use, at) => `${45_822 + at / 24},${45_822 + (at + 1) / 24},${use}`);
  expect((await imported(['From,To,kWh', ...rows, '45822,45822.25,13'])).points['kWh']).toEqual(fromStart(USES));
});

it('reads 00:00 as the end of a date whose other rows precede it', async () => {
  const uses = Array.from({ length: 48 }, (_, at) => USES[at % 6] as number);
  const rows = uses.map((use, at) => `${hour(at).slice(0, 10)},${hour(at + 1).slice(11)},${use}`);
  expect((await imported(['Date,Time,kWh', ...rows])).points['kWh']).toEqual(fromStart(uses));
  const day = uses.slice(0, 24).map((use, at) => `${hour(at).replace(' ', ',')},${use}`);
  expect((await imported(['Date,Time,kWh', ...day, ...day])).points['kWh']).toEqual(fromStart(uses.slice(0, 24)));
});

it('counts a numbered hour once, and refuses two amounts for it', async () => {
  const rows = Array.from({ length: 24 }, (_, at) => `14/06/2025;${at + 1};${USES[at % 6]}`);
  const withRow = (row: string) => imported(['Fecha;Hora;Consumo_kWh', ...rows.toSpliced(5, 0, row)]);
  expect((await withRow('14/06/2025;5;4')).points['Consumo_kWh']).toHaveLength(24);
  await expect(withRow('14/06/2025;5;7')).rejects.toThrow('another amount for this time');
});
