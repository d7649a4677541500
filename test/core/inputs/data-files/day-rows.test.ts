import { readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { cases } from '../../../support/tier.ts';
import { read, sample } from './read.ts';

const BERLIN = { timeZone: 'Europe/Berlin' };
const [USUAL, SHORT, LONG] = ['2026-10-13T00:00+02:00', '2026-03-29T00:00+01:00', '2026-10-25T00:00+02:00'] as const;
const counting = (length: number): number[] => Array.from({ length }, (_, at) => at + 1);
const clock = (minute: number): string => new Date(minute * 60_000).toISOString().slice(11, 16);
const HOURS = counting(24).map((hour) => clock((hour - 1) * 60));
const LABELS: ((start: number, end: number) => string)[] = [
  (start) => clock(start),
  (_, end) => clock(end).replace(':', ''),
  (start, end) => `kWh_${end / (end - start)}`,
  (start) => `${clock(start)}:00 (kWh)`,
  (start) => `${Math.floor(start / 60) % 12 || 12}${clock(start).slice(2)} ${start < 720 ? 'AM' : 'PM'}`,
  (start, end) => `${clock(start)} - ${clock(end)}`,
  ...['00:00', '24:00', '23:59'].map((last) => (_: number, end: number) => (end === 1_440 ? last : clock(end))),
  (start, end) => `H${end / (end - start)}`,
];

/** Expects the values 1 to `count`, in equal steps from `start`. */
async function expectDay(header: unknown[], start: string, cells: unknown[], count: number, step = 60): Promise<void> {
  const { values, timesMs, report } = await read(`Date,${header}\n${start.slice(0, 10)},${cells}`, BERLIN);
  expect(values).toEqual(counting(count).map((value) => ({ value })));
  expect(timesMs).toEqual(counting(count).map((n) => Date.parse(start) + (n - 1) * step * 60_000));
  expect(report.skipped).toBe(0);
}

it('reads a column for each quarter hour', async () => {
  const { values, timesMs, warnings } = await read(readFileSync(sample('quarter-hours.csv')), BERLIN);
  expect(timesMs).toEqual(counting(192).map((n) => Date.parse(USUAL) + (n - 1) * 900_000));
  for (const day of [values.slice(0, 96), values.slice(96)])
    expect(day.reduce((sum, { value }) => sum + Number(value), 0)).toBeCloseTo(12);
  expect(warnings).toBe('');
});

it('gives each value the start of its interval, under any labels and on any day', async () => {
  const days = fc.constantFrom<[string, number]>([USUAL, 24], [SHORT, 23], [LONG, 25]);
  const property = fc.property(
    fc.constantFrom(...LABELS),
    fc.constantFrom(15, 30, 60),
    days,
    fc.boolean(),
    (label, step, [day, hours], hasTotal) => {
      const header = counting(1_440 / step).map((n) => label((n - 1) * step, n * step));
      const cells = counting((hours * 60) / step);
      return expectDay(
        hasTotal ? [...header, 'Total'] : header,
        day,
        hasTotal ? [...cells, 777] : cells,
        cells.length,
        step,
      );
    },
  );
  await fc.assert(property, { seed: 51, numRuns: cases(80) });
});

// biome-ignore format: one file per line
it.each<[string, unknown[], string, unknown[], number]>([
  ['an empty skipped hour', HOURS, SHORT, [1, 2, '', ...counting(23).slice(2)], 23],
  ['a zero in the skipped hour', HOURS, SHORT, counting(23).toSpliced(2, 0, 0), 23],
  ['an empty last hour', [...HOURS, 'Sum'], SHORT, [...counting(23), '', 276], 23],
  ['the repeated hour in place', HOURS.toSpliced(2, 1, '2A:00', '2B:00'), LONG, counting(25), 25],
  ['the repeated hour at the end', [...HOURS, '02:00'], LONG, [...counting(25).toSpliced(3, 1), 4], 25],
  ['an unused repeated hour', HOURS.toSpliced(2, 0, '02:00'), USUAL, counting(24).toSpliced(3, 0, 0), 24],
  ['a 25th hour', counting(25), LONG, counting(25), 25],
  ['an unused 25th hour', counting(25), USUAL, [...counting(24), 0], 24],
  ['columns in reverse', HOURS.toReversed(), USUAL, counting(24).reverse(), 24],
  ['a gas day', [...HOURS.slice(6), ...HOURS.slice(0, 6)], '2026-10-13T06:00+02:00', counting(24), 24],
  ['a status beside each value', HOURS.map((hour) => `${hour},Status`), USUAL, counting(24).map((n) => `${n},A`), 24],
])('reads %s', (_, ...file) => expectDay(...file));

it('names the option for a file that ignores daylight saving, or has an ambiguous date', async () => {
  const file = (day: string): string => `Date,${HOURS}\n${day},${counting(24)}`;
  await expect(read(file('2026-03-29'), BERLIN)).rejects.toThrow(/line 2: column "02:00".*--time-zone/);
  expect((await read(file('2026-03-29'), { timeZone: 'UTC+01:00' })).timesMs.at(-1)).toBe(
    Date.parse('2026-03-29T22:00Z'),
  );
  expect((await read(file('2026-10-25'), BERLIN)).warnings).toMatch(/, line 2: .*only once.*--time-zone/);
  await expect(read(file('01/03/2026'))).rejects.toThrow('--date-format');
});

it('separates meters and registers, and converts their unit', async () => {
  const rows = ['a,Import', 'a,Export', 'b,Import'].map((series) => `${series},2026-10-13,Wh,${counting(24)}`);
  const table = await read(`Load profile\nMeter,Register,Date,Unit,${HOURS}\n${rows.join('\n')}`, {
    rename: ['Import=energy'],
  });
  const firsts = table.rows.filter((_, at) => at % 24 === 0).map(({ device, values }) => ({ device, ...values }));
  expect(firsts).toEqual([
    { device: 'a', energy: 0.001 },
    { device: 'a', Export: 1 },
    { device: 'b', energy: 0.001 },
  ]);
});

it('reads spreadsheet serial dates', async () => {
  expect((await read(`Date,${HOURS}\n46308,${counting(24)}`, BERLIN)).timesMs[0]).toBe(Date.parse(USUAL));
});

it('keeps the time of a meter reading at the end of an interval', async () => {
  const { timesMs } = await read(`Date,${HOURS.slice(1)},24:00\n2026-10-13,${counting(24)}`, { isInstant: true });
  expect(timesMs[0]).toBe(Date.parse('2026-10-13T01:00Z'));
});

it.each([
  `time,${counting(24)}\n2026-10-13 00:00,${counting(24)}\n2026-10-13 00:10,${counting(24)}`,
  'date,depth 0.10,depth 0.20,depth 0.30\n2026-10-13,1,2,3\n2026-10-14,1,2,3',
])('leaves channels and depths as metrics (%#)', async (content) => {
  expect((await read(content)).rows).toHaveLength(2);
});

it.each([
  ['year,month,day', '2026,10,13', USUAL, 24],
  ['Tag,Monat,Jahr', '29,3,2026', SHORT, 23],
])('reads a date that is split into %s', async (headings, date, start, count) => {
  const hours = counting(24).map((hour) => `h${hour}`);
  const { values, timesMs } = await read(`${headings},${hours}\n${date},${counting(count)}`, BERLIN);
  expect(values).toEqual(counting(count).map((value) => ({ value })));
  expect(timesMs).toEqual(counting(count).map((n) => Date.parse(start) + (n - 1) * 3_600_000));
});
