import { readFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { read, sample } from './read.ts';

const BERLIN = { defaultTimeZone: 'Europe/Berlin' };

it('uses the zone and the unit in the headings', async () => {
  const { timesMs, report } = await read(await readFile(sample('zone-in-heading.csv')), BERLIN);
  expect(timesMs[0]).toBe(Date.parse('2026-12-14T06:00Z'));
  expect(report.mapping).toMatchObject([{ unit: 'kWh' }]);
});

it.each([
  ['Time [Asia/Kolkata],v', '06:30'],
  ['Time (Etc/GMT+5),v', '17:00'],
  ['Time America/Argentina/Buenos_Aires,v', '15:00'],
  ['Time zone: America/New_York\nTime,v', '16:00'],
  ['Time zone: America/Chicago\nTime (UTC),v', '12:00'],
  ['Time zone: (UTC+01:00) Amsterdam\nTime,v', '10:00'],
  ['Time zone: UTC+01:00\nTime,v', '11:00'],
  ['Time [EDT],v', '16:00'],
  ['Time (CET),v', '10:00'],
  ['Date/Time,v', '10:00'],
])('reads noon under %j as %s UTC', async (head, utc) => {
  expect((await read(`${head}\n2026-07-14 12:00,1`, BERLIN)).timesMs).toEqual([Date.parse(`2026-07-14T${utc}Z`)]);
});

it.each(['PST', 'ET', 'America/Gotham'])('needs the option for the zone %s', async (zone) => {
  const text = `Time (${zone}),v\n2026-07-14 12:00,1`;
  await expect(read(text, BERLIN)).rejects.toThrow('--time-zone');
  expect((await read(text, { timeZone: 'America/Denver' })).timesMs).toEqual([Date.parse('2026-07-14T18:00Z')]);
});

it("prefers the option to a title, and a cell's own offset to an ambiguous zone", async () => {
  const noon = [Date.parse('2026-07-14T12:00Z')];
  expect((await read('Time zone: UTC\nTime,v\n2026-07-14 06:00,1', { timeZone: 'America/Denver' })).timesMs).toEqual(
    noon,
  );
  for (const cell of ['2026-07-14 04:00-08:00', noon[0]! / 1_000])
    expect((await read(`Time (PST),v\n${cell},1`, BERLIN)).timesMs).toEqual(noon);
  await expect(read('Time zone: (UTC-06:00) Central Time\nTime,v\n2026-07-14 12:00,1', BERLIN)).rejects.toThrow(
    '--time-zone',
  );
});

it('gives no unit to a status, or to a place in brackets', async () => {
  expect((await read('time,temperature,unit,state\n2026-07-14T12:00Z,68,°F,3')).values).toMatchObject([
    { temperature: 20, state: 3 },
  ]);
  expect((await read('time,Temperature (In)\n2026-07-14T12:00Z,20')).report.mapping[0]?.unit).toBeFalsy();
});

it.each([
  ['Probe 1 [oC]', 68, '°C'],
  ['Probe 1 [oF]', 20, '°F'],
  ['Pump (kilowatt-hours)', 68, 'kWh'],
  ['Flow [m³/h]', 68, 'm3/h'],
])('finds the unit in %s', async (heading, value, unit) => {
  const { values, report } = await read(`time,${heading}\n2026-07-14T12:00Z,68`);
  expect([Object.values(values[0]!), report.mapping[0]?.unit]).toEqual([[value], unit]);
});

it('applies a unit column to the minimum, maximum and mean', async () => {
  const numbers = async (text: string | Buffer) =>
    (await read(text)).values.map((row) =>
      Object.values(row).flatMap((value) => (typeof value === 'number' ? Math.round(value) : [])),
    );
  const file = await readFile(sample('statistics-fahrenheit.tsv'), 'utf8');
  expect((await numbers(file))[0]).toEqual([19, 21, 20]);
  expect((await numbers(`${file}sensor.loft_humidity\t%\t26.01.2026 00:00\t66\t70\t68\n`)).at(-1)).toEqual([
    66, 70, 68,
  ]);
  expect(await numbers('time,Min,Max,Unit\n2026-07-14T12:00Z,50,68,degF')).toEqual([[10, 20]]);
  expect(await numbers('time,value,unit\n2026-07-14T12:00Z,68,°F')).toEqual([[20]]);
});

it.each([
  'Datum;Zählerstand\n2026-03-01;12.345\n2026-03-02;12.351',
  'Datum,Zählerstand (kWh)\n01.03.2026,12.345\n02.03.2026,12.351',
])('refuses a point that may group thousands in %j', async (text) => {
  await expect(read(text)).rejects.toThrow('is ambiguous; set --decimal point or --decimal comma');
  expect(Object.values((await read(text, { decimal: 'comma' })).values[0]!)).toEqual([12_345]);
  expect(Object.values((await read(text.replace('12.351', '12.35'))).values[0]!)).toEqual([12.345]);
});

it('reads grouped digits as a number under a unit', async () => {
  expect((await read('time,Total (Wh)\n2026-07-14T12:00Z,"255,128,100"')).values).toEqual([
    { 'Total (Wh)': 255_128_100 },
  ]);
});
