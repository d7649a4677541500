import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { read } from './read.ts';

const ISO = '2026-03-14T15:00:00Z';
const AT_MS = Date.parse(ISO);
const timed = (...times: string[]): string => `time;v\n${times.map((time) => `${time};1\n`).join('')}`;
const column = (heading: string, ...cells: string[]): string =>
  `time;${heading}\n${cells.map((cell) => `${ISO};${cell}\n`).join('')}`;

// Made-up values in each program's layout.
// biome-ignore format: one file per line
it.each<[string, string | Buffer, object]>([
  ['German Excel', '\uFEFFMessung Küche;;\r\n;;\r\nDatum;Uhrzeit;Außen\r\n14.03.2026;15:00;1.013,5\r\n', { Außen: 1013.5 }],
  ['Grafana for Excel', Buffer.from('\uFEFF"Time"\t"a"\t"b"\r\n2026-03-14 15:00:00\t\t43%', 'utf16le'), { b: 43 }],
  ['Grafana with series as rows', `sep=;\nSeries;Time;Value\nhall;${ISO};2.5`, { hall: 2.5 }],
  ['Home Assistant', `entity_id,state,last_changed,current_temperature\nclimate.a,heat,${ISO},19`, { 'climate.a': 'heat', 'climate.a.current_temperature': 19 }],
  ['InfluxDB 2', `#group,false,false,false,false,true\n#default,_result,,,,\n,result,table,_time,_value,_field\n,,0,${ISO},2,co2`, { co2: 2 }],
  ['Sensor.Community', gzipSync('sensor_id;sensor_type;lat;timestamp;P1;durP1\n7;SDS011;48.123;2026-03-14T15:00:00;1.25;'), { sensor_type: 'SDS011', lat: 48.123, P1: 1.25 }],
  ['DWD', 'STATIONS_ID;MESS_DATUM; TT_TU\n     7;2026031415;   8.1', { TT_TU: 8.1 }],
  ['UCI', 'Date;Time;CO(GT);T;;\n14/03/2026;15.00.00;2,1;11,6;;\n;;;;;', { 'CO(GT)': 2.1, T: 11.6 }],
  ['NDBC', '#YY  MM DD hh mm WSPD   PRES\n#yr  mo dy hr mn m/s     hPa\n2026 03 14 15 00  3.0 1011.6', { WSPD: 3, PRES: 1011.6 }],
  ['HOBO', '"Plot Title: 1"\n"#","Date Time, GMT-04:00","Temperature, °F"\n1,03/14/26 11:00:00 AM,68.000', { '#': 1, temperature: 20 }],
  ['Open-Meteo', 'latitude,longitude,elevation,timezone\n52.5,13.4,38.0,GMT\n\ntime,temperature_2m (°C)\n2026-03-14T15:00,4.5', { 'temperature_2m (°C)': 4.5 }],
  ['pandas', ',v\n2026-03-14 15:00:00,1', { v: 1 }],
  ['a row of units', `,air,air\nwhen,Temperature,Pressure\n,°F,Pa\n${ISO},68,101325`, { temperature: 20, pressure: 1013.25 }],
  ['a title with quotes', `"Cellar" logger\ntime, "a, b"\n${ISO}, "1"`, { 'a, b': 1 }],
  ['numeric headings', `time,101,102\n${ISO},1,2`, { 101: 1, 102: 2 }],
  ['equal headings', `time,a,a,a_2\n${ISO},1,2,3`, { a: 1, a_3: 2, a_2: 3 }],
  ['identifiers and notes', `time,serial,note\n${ISO},00123,"a,\r\nb"`, { serial: '00123', note: 'a,\nb' }],
  ['names that end like text fields', `time,a_text,b_text\n${ISO},1,eco`, { a_text_value: 1, b: 'eco' }],
])('reads %s', async (_, content, expected) => {
  const { timesMs, values } = await read(content);
  expect({ timesMs, values }).toEqual({ timesMs: [AT_MS], values: [expected] });
});

it('reads past the NULs that power cuts leave, however many', async () => {
  const { values } = await read(`time,v\n\0\0\n${'\0'.repeat(2 ** 20)}${ISO},1`, {}, 2 ** 21);
  expect(values).toEqual([{ v: 1 }]);
});

it('refuses a huge line before it looks for the header', async () => {
  await expect(read('1,'.repeat(2 ** 20), {}, 2 ** 21)).rejects.toThrow('line 1: the row exceeds the limit');
});

describe('timestamps', () => {
  it.each([
    ...['3/14/2026 3:00 PM', '14/03/2026, 15:00', '14-Mar-26 15:00', '14. März 2026 15:00', '2026年3月14日 15:00'],
    ...['March 14, 2026 at 03:00PM', 'Sat, 14 Mar 2026 15:00:00 GMT', 'Sat Mar 14 16:00:00 CET 2026'],
    ...['Sat Mar 14 2026 20:30:00 GMT+0530 (India Standard Time)', '2026-03-14 03:00:00-12', '20260314T150000Z'],
    ...['202603141500', '46095,625', '1773500400', '1773500400000', '1.7735004E+15', '2026-03-14T15:00:00+0000'],
  ])('reads %s', async (text) => {
    expect((await read(timed(text))).timesMs).toEqual([AT_MS]);
  });

  it('keeps nanoseconds', async () => {
    const { rows } = await read(timed('1773500400123456789', '2026-03-14T15:00:00.123456789Z'));
    expect(rows.map(({ timeNs }) => timeNs)).toEqual([1773500400123456789n, 1773500400123456789n]);
  });

  it('takes the order of day and month from any row, or from the option', async () => {
    const late = await read(timed(...Array(600).fill('01/03/2026'), '13/03/2026'));
    expect(late.timesMs[0]).toBe(Date.UTC(2026, 2, 1));
    expect((await read(timed('01/03/2026'), { dateFormat: 'mdy' })).timesMs).toEqual([Date.UTC(2026, 0, 3)]);
  });

  it.each([
    ['01:30 02:00 02:30 02:00 02:30 03:00', 30],
    ['03:00 02:30 02:00 02:30 02:00 01:30', -30],
    ['01:00 02:00 02:00 03:00', 60],
  ])('separates the repeated hour in %s', async (clocks, minutes) => {
    const { timesMs } = await read(timed(...clocks.split(' ').map((clock) => `2026-10-25 ${clock}`)), {
      timeZone: 'Europe/Berlin',
    });
    expect(new Set(timesMs.slice(1).map((ms, at) => ms - timesMs[at]!))).toEqual(new Set([minutes * 60_000]));
  });
});

it.each([
  ['v', ['(1.5)', '2-', '−3', '１２', "1'013.5", '1e3', 'WAHR'], [-1.5, -2, -3, 12, 1013.5, 1000, 1]],
  ['v', ['1.013', '998,5', '1\u202f013,5'], [1013, 998.5, 1013.5]],
  ['heater', ['1.2 kW', '950 W', '500 mW'], [1200, 950, 0.5]],
  ['packets', ['950', '1.2 K', '3 Mil'], [950, 1200, 3e6]],
  ['Battery (V)', ['3.301'], [3.301]],
])('reads %s from %j', async (heading, cells, numbers) => {
  expect((await read(column(heading, ...cells))).values.map((row) => row[heading])).toEqual(numbers);
});

it('reports each skipped row and value with its line', async () => {
  const { values, warnings } = await read(
    `Title\ntime,v\n${ISO},1\n\n${ISO},#DIV/0!\n${ISO},1,5\n2026-02-30,2\ntime,v\nTotal,3`,
  );
  expect(values).toEqual([{ v: 1 }, {}]);
  for (const pattern of [
    /line 1: .*above/,
    /line 5: .*not a number/,
    /line 6: .*more cells/,
    /lines 7, 9: .*timestamp/,
    /line 8: .*header/,
  ]) {
    expect(warnings).toMatch(pattern);
  }
});

it('drops a placeholder only on request', async () => {
  expect((await read(column('v', '-999.0', '1'))).warnings).toContain('--missing -999.0');
  expect((await read(column('v', '-999.0', '1'), { missing: ['-999'] })).values).toEqual([{}, { v: 1 }]);
});

it.each([
  ['windows-1251', 'вода', Buffer.from(column('\xe2\xee\xe4\xe0', '1'), 'latin1')],
  ['windows-1252', 'Außen €', Buffer.from(column('Außen \x80', '1'), 'latin1')],
  ['utf-16le', 'вода', Buffer.from(column('вода', '1'), 'utf16le')],
  ['utf-16be', 'вода', Buffer.from(column('вода', '1'), 'utf16le').swap16()],
])('needs the name of the encoding %s', async (encoding, heading, bytes) => {
  await expect(read(bytes)).rejects.toThrow('the text is not UTF-8; set --encoding');
  expect((await read(bytes, { encoding })).values).toEqual([{ [heading]: 1 }]);
});

it.each([
  ['line 2: the date "01/03/2026" is ambiguous; set --date-format dmy or --date-format mdy', timed('01/03/2026')],
  ['--date-format dmy or --date-format ymd', timed('26-03-14')],
  ['has the month first', timed('13/03/2026', '03/14/2026')],
  ['--time-zone', timed('2026-03-14 15:00 IST')],
  ['--precision', timed('0', '10')],
  ['--decimal comma', column('v', '1,013')],
  ['--time-column', 'a,b\n1,2'],
  ['no header row', '1,2\n3,4'],
  ['other columns', `time,a\n${ISO},1\n\ntime,b\n${ISO},2`],
  ['line 3: a quoted cell is not closed', `time,a\n${ISO},1\n${ISO},"2`],
  ['line 3: a quoted cell is not closed', `time,a\n${ISO},x\n${ISO},"big" room\n${ISO},"y"\n`],
  ['line 3: a quoted cell is not closed', `time,a,b,c,d\n${ISO},x,1,y,2\n${ISO},"big" room,1,"y",2\n`],
  ['save the sheet as CSV', 'PK\x03\x04'],
  ['empty', ''],
  ['limit of 500 metrics', column(Array(501).fill('v').join(';'), '1')],
])('refuses a file with: %s', async (message, content) => {
  await expect(read(content)).rejects.toMatchObject({
    code: 'FILE_INVALID',
    message: expect.stringContaining(message),
  });
});
