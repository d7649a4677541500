import { readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { TableOptions } from '../../../../core/inputs/data-files/index.ts';
import { cases } from '../../../support/tier.ts';
import { read, sample } from './read.ts';

type Options = Partial<TableOptions>;
const BERLIN = { timeZone: 'Europe/Berlin' };

/** The values by device and field. Fails if the command would exit with 1. */
async function seriesOf(content: string | Buffer, options: Options = {}): Promise<Record<string, unknown[]>> {
  const { rows, report } = await read(content, { ...BERLIN, ...options });
  expect(report.skipped, report.warnings.join('\n')).toBe(0);
  const series: Record<string, unknown[]> = {};
  for (const { device, values } of rows) {
    for (const [field, value] of Object.entries(values)) {
      const key = `${device} ${field}`.trim();
      series[key] = [...(series[key] ?? []), value];
    }
  }
  return series;
}

/** Builds a CSV file. In `rows`, spaces separate the rows, and each row starts with its time in minutes. */
const table = (header: string, rows: string): string =>
  [
    `time,${header}`,
    ...rows.split(' ').map((row) => row.replace(/^\d+/, (minute) => `${1_793_696_400 + 60 * Number(minute)}`)),
  ].join('\n');
const file = (name: string): Buffer => readFileSync(sample(name));

// biome-ignore format: one file per line
it.each<[name: string, firstTime: string, series: object]>([
  ['sensors-by-name.csv', '2026-11-03T09:00Z', { 'hall temperature': [20.5, 20.7], 'freezer temperature': [-18.5, -18.25] }],
  ['influx2-tags.csv', '2026-11-03T09:00Z', { 'hall temperature': [20.5, 20.7], 'freezer temperature': [-18.5, -18.25] }],
  ['influx2-ha.csv', '2026-11-03T09:00Z', { hall_temperature: [20.5, 20.7], porch_temperature: [4.5], house_power: [830] }],
  ['two-registers.csv', '2026-11-21T23:00Z', { Offtake: [0.25, 0.5], Injection: [0, 0.75] }],
  ['govee-f.csv', '2026-11-03T08:00Z', { temperature: [20, 21], humidity: [51.2, 50.4] }],
  ['inverter-two-header-rows.csv', '2026-11-22T23:00Z', { 'Metering.TotWhOut': [10_500, 14_250], 'Metering.GridMs.TotWhIn': [300, 450] }],
  ['toa5.dat', '2026-11-03T08:00Z', { RECORD: [0, 1, 2], BattV_Min: [12.61, 12.64, 12.7], temperature: [4.25, 6.5], humidity: [81.5, 79.25, 75], pressure: [994.2, 994, 993.7] }],
  ['interval-column.csv', '2026-11-18T23:00Z', { 'Usage (kWh)': [0.25, 0.5] }],
  ['noheader.csv', '2026-11-03T09:00Z', { column3: [14.5, 12.25, 12.5], column5: [0, 0, 0] }],
  ['ecowitt.csv', '2026-11-03T08:00Z', {
    'indoor.temperature': [20, expect.closeTo(20.11)], 'indoor.humidity': [45, 45], 'outdoor.temperature': [5], 'outdoor.humidity': [80],
    dew_point: [expect.closeTo(1.83)], wind_speed: [2.01168, 1.78816], wind_gust: [2.995168, 2.592832], wind_direction: [225, 230],
    'abs.pressure': Array(2).fill(expect.closeTo(1000)), 'rel.pressure': Array(2).fill(expect.closeTo(1013.21)), 'daily.rain': [2.54, 2.54],
  }],
])('reads %s', async (name, firstTime, series) => {
  expect(await seriesOf(file(name))).toEqual(series);
  expect((await read(file(name), BERLIN)).timesMs[0]).toBe(Date.parse(firstTime));
});

// Made-up values in each program's layout.
// biome-ignore format: one file per line
it.each<[string, string, object]>([
  ['SwitchBot', 'Date,Temperature_Celsius(°C),Relative_Humidity(%),DPT_Celsius(°C),VPD(kPa)\n"Nov 3, 2026 10:00 AM",20,50,9.3,1.17', { temperature: [20], humidity: [50], dew_point: [9.3], 'VPD(kPa)': [1.17] }],
  ['Aranet', 'Time(MM/DD/YYYY h:mm:ss A),Carbon dioxide(ppm),Temperature(°F)\n11/03/2026 10:00:00 AM,"700","68.0"', { co2: [700], temperature: [20] }],
  ['HOBO with two probes', '"#","Date Time, GMT+01:00","Temp, °F (LGR S/N: 1, SEN S/N: 21)","Temp, °F (LGR S/N: 1, SEN S/N: 22, LBL: soil)"\n1,2026-11-03 10:00,68,41', { '#': [1], '21.temperature': [20], 'soil.temperature': [5] }],
  ['HOBOconnect', '#,Date-Time (CEST),Ch: 1 - Temperature   (°C ),Ch: 2 - Light   (lux)\n1,2026-11-03 11:00,20,300', { '#': [1], temperature: [20], illuminance: [300] }],
  ['Elitech', 'Device Model,RC-4HC\n\nNo.,Time,Temperature°F,Humidity%\n1,2026-11-03 10:00:00,68,NC', { 'No.': [1], temperature: [20] }],
  ['SensorPush', '"SensorId","Timestamp","Temperature (°F)"\n"16.25","2026-11-03 10:00","68"', { '16.25 temperature': [20] }],
  ['SMA with two inverters', 'sep=;\n\n;SN: 1;SN: 1;SN: 2;SN: 2\n;SB 4;SB 4;SB 4;SB 4\n;21;21;22;22\n;Ertrag;Leistung;Ertrag;Leistung\n;Counter;Analog;Counter;Analog\ndd/MM/yyyy HH:mm;kWh;kW;kWh;kW\n03/11/2026 10:00;7,5;1,5;8,5;2,5', { '21 Ertrag': [7.5], '21.power': [1500], '22 Ertrag': [8.5], '22.power': [2500] }],
  ['merged cells above', ',Outdoor,,Indoor,\nTime,Temperature(℉),Humidity(%),Temperature(℉),Humidity(%)\n2026-11-03 10:00,41,80,68,45', { 'outdoor.temperature': [5], 'outdoor.humidity': [80], 'indoor.temperature': [20], 'indoor.humidity': [45] }],
  ['a second row of headings', 'Time,Outdoor,Indoor\n,Temp,Temp\n,°F,°F\n2026-11-03 10:00,41,68', { 'outdoor.temperature': [5], 'indoor.temperature': [20] }],
  ['a row of dashes for units', 'time,Temperature_Fahrenheit\n,-\n2026-11-03 10:00,68', { temperature: [20] }],
  ['a unit inside the heading', 'time,Temperature_Fahrenheit Hall\n2026-11-03 10:00,68', { 'hall.temperature': [20] }],
  ['the time before the date', 'v;From (time);From (date)\n1;10:00:00;03.11.2026', { v: [1] }],
  ['spellings of a unit', 'time,metric,value,unit\n2026-11-03 10:00,a,1,KWH\n2026-11-03 10:15,a,2,kWh.\n2026-11-03 10:30,a,3,kWh', { a: [1, 2, 3] }],
  ['probes with letters', 'time,Temp_E,Temp_F\n2026-11-03 10:00,20,21', { Temp_E: [20], Temp_F: [21] }],
  ['a column of units', 'time,temperature,unit\n2026-11-03 10:00,68,F', { temperature: [20], unit: ['F'] }],
  ['a synonym beside the name', 'time,Temp (°F),Temperature\n2026-11-03 10:00,41,20', { temperature_2: [5], temperature: [20] }],
  ['unplugged probes', 'time,Temp (°F),Freezer (°C),probe2,rssi\n2026-11-03 10:00,-196.6,-127,-127.00,-127', { rssi: [-127] }],
  ['an impossible placeholder', 'time,Temp (°F),v\n2026-11-03 10:00,-9999,1', { v: [1] }],
  ['periods with a dash', 'Zeitraum;v\n03.11.2026 10:00 - 03.11.2026 10:15;1', { v: [1] }],
  ['periods in ISO 8601', 'period,v\n2026-11-03T09:00Z/2026-11-03T10:00Z,1', { v: [1] }],
  ['periods beside a date', 'Date,Time,v\n2026-11-03,10:00-10:30,1\n2026-11-03,10:30-11:00,2', { v: [1, 2] }],
  ['a utility with two services', 'TYPE,DATE,START TIME,USAGE,UNITS,COST\nElectric,2026-11-03,10:00,1.5,kWh,0.25\nGas,2026-11-03,10:00,0.5,therms,0.75', { Electric: [1.5], 'Electric.COST': [0.25], Gas: [0.5], 'Gas.COST': [0.75] }],
  ['InfluxDB 1 with tags', 'name,tags,time,co2\nair,"floor=1,room=a",1793696400,1\nair,"floor=1,room=b",1793696400,2', { '1.a name': ['air'], '1.a co2': [1], '1.b name': ['air'], '1.b co2': [2] }],
  ['Home Assistant in InfluxDB 1', 'name,time,domain,entity_id,value\n°F,1793696400,sensor,hall_temperature,68', { 'hall.temperature': [20] }],
  ['InfluxDB 1 with a quantity as measurement', 'name,time,sensor,value\ntemperature,1793696400,a,20\ntemperature,1793696460,b,4', { 'a temperature': [20], 'b temperature': [4] }],
  ['InfluxDB 1 with two measurements', 'name,time,sensor,value\nhumidity,1793696400,a,60\nname,time,sensor,value\ntemperature,1793696460,a,4\ntemperature,1793696520,b,5', { 'a humidity': [60], 'a temperature': [4], 'b temperature': [5] }],
  ['InfluxDB 1 with a second field', 'name,time,n,value\ntemperature,1793696400,3,20', { name: ['temperature'], n: [3], value: [20] }],
  ['an ordinal sign for degrees', 'time,Temperatura (ºF)\n2026-11-03 10:00,68', { temperature: [20] }],
  ['an ordinal sign in a row of units', 'time,Temperatura\n,ºF\n2026-11-03 10:00,68', { temperature: [20] }],
  ['InfluxDB 2, pivoted', ',result,table,_start,_time,box,co2\n,,0,2026-11-03,1793696400,a,1\n,,1,2026-11-03,1793696400,b,2', { 'a co2': [1], 'b co2': [2] }],
  ['no header, with names', '2026-11-03 10:00;a;1,5\n2026-11-03 10:00;b;2,5', { 'a column3': [1.5], 'b column3': [2.5] }],
])('reads %s', async (_, content, series) => {
  expect(await seriesOf(content)).toEqual(series);
  expect((await read(content, BERLIN)).timesMs[0]).toBe(Date.parse('2026-11-03T09:00Z'));
});

describe('series', () => {
  const APART = { 'a v': [20.5, 20.6], 'b v': [4.5, 4.6] };
  const STATES = '0,a,20.5 1,b,20.6 2,a,20.7 3,b,20.8';

  // biome-ignore format: one file per line
  it.each<[string, string, string, object]>([
    ['a known heading', 'Raum,v', '0,a,20.5 1,a,20.6 2,b,4.5 3,b,4.6', APART],
    ['shared timestamps', 'box,v', '0,a,20.5 0,b,4.5 1,a,20.6 1,b,4.6', APART],
    ['time that starts again', 'box,v', '0,a,20.5 2,a,20.6 1,b,4.5 3,b,4.6', APART],
    ['numbered channels', 'channel,v', '0,1,20.5 1,2,4.5 2,1,20.6 3,2,4.6', { '1 v': [20.5, 20.6], '2 v': [4.5, 4.6] }],
    ['two columns', 'device,probe,v', '0,x,a,1.5 1,x,b,9.5 2,x,a,1.6 3,x,b,9.6', { 'x.a v': [1.5, 1.6], 'x.b v': [9.5, 9.6] }],
    ['quantities as labels', 'name,value', '0,temperature,20 1,humidity,50', { temperature: [20], humidity: [50] }],
    ['quantities under any heading', 'Größe,Wert,Einheit', '0,Temperatur,68,°F 1,Taupunkt,5,°C', { temperature: [20], dew_point: [5] }],
    ['phases', 'phase,voltage,x', '0,L1,230,1 0,L2,231,2', { 'l1.voltage': [230], 'L1.x': [1], 'l2.voltage': [231], 'L2.x': [2] }],
    ['sensor and type', 'sensor,type,value,unit', '0,a,temperature,68,°F 0,a,humidity,50,% 0,b,temperature,5,°C', { 'a temperature': [20], 'a humidity': [50], 'b temperature': [5] }],
    ['sensor and unit', 'sensor,value,unit', '0,a,68,°F 1,a,50,% 2,b,41,°F', { 'a temperature': [20], 'a value (%)': [50], 'b temperature': [5] }],
    ['sensors that follow each other', 'sensor,metric,value', '0,a,co2,1 1,b,co2,2', { 'a co2': [1], 'b co2': [2] }],
    ['units of one device', 'device,value,unit', '0,a,20,°C 1,a,50,%', { 'a temperature': [20], 'a value (%)': [50] }],
    ['no change of unit', 'metric,value,unit', '0,pressure,1000,hPa 1,pressure,30,inHg', { pressure: [1000, expect.closeTo(1015.92)] }],
    ['a tag of a long table', 'metric,box,value', '0,co2,a,1 0,co2,b,2', { 'a co2': [1], 'b co2': [2] }],
    ['InfluxDB hosts of one topic', '_value,_field,host,topic', '0,1,co2,x,a 1,2,co2,y,a', { 'a co2': [1], 'y.a co2': [2] }],
  ])('are separated by %s', async (_, header, rows, series) => {
    expect(await seriesOf(table(header, rows))).toEqual(series);
  });

  it('are kept apart with a warning if their names look alike', async () => {
    expect((await read(table('sensor,v', '0,hall,1 1,Hall,2'))).warnings).toContain('"hall" and "Hall" look alike');
  });

  it.each([
    ['sensor,v', '0,C,1 1,D,2 2,C,3', { 'K\u00fcche v': [1, 2, 3] }],
    ['device,metric,value', '0,C,co2,1 1,D,pm1,2', { 'K\u00fcche co2': [1], 'K\u00fcche pm1': [2] }],
    ['sensor,metric,value', '0,a,D,1 1,b,C,2 2,a,C,3', { 'a Ku\u0308che': [1, 3], 'b Ku\u0308che': [2] }],
    ['box,v', '0,C,1 1,D,9 2,C,1 3,D,9', { v: [1, 9, 1, 9] }],
  ])('are one in composed and decomposed Unicode: %s %s', async (header, rows, series) => {
    const content = table(header, rows.replaceAll('C', 'K\u00fcche').replaceAll('D', 'Ku\u0308che'));
    expect(await seriesOf(content)).toMatchObject(series);
    expect((await read(content)).warnings).not.toContain('look alike');
  });

  it('are found after the first rows, also in a pipe', async () => {
    const rows = (name: string): string[] => Array.from({ length: 600 }, (_, minute) => `${minute},${name},1.5`);
    const series = await seriesOf(table('box,v', [...rows('a'), ...rows('b')].join(' ')));
    expect(series).toEqual({ 'a v': Array(600).fill(1.5), 'b v': Array(600).fill(1.5) });
  });

  // biome-ignore format: one file per line
  it.each([
    ['a state', 'mode,v', '0,a,20.5 1,b,4.5 2,a,20.6 3,b,4.6'],
    ['labels that the values ignore', 'fan,v', STATES],
    ['one sensor', 'sensor,v', '0,a,1 1,a,2'],
    ['a reading named like a place', 'room,v', '0,20,1.5 1,20,1.6 2,21,1.7 3,21,1.8'],
    ['raw readings', 'sensor,v', '0,512,2.5 1,512,2.5 2,614,3 3,512,2.5 4,614,3 5,614,3'],
    ['readings with gaps', 'probe,temperature', '0,1.5,20 1,--.-,20 2,1.5,21 3,--.-,21'],
    ['row ids', 'id,v', '0,1,1.5 1,2,1.6 2,3,1.7'],
    ['a logger that is faster than its timestamps', 'x,v', '0,a,1.1 0,a,1.2 1,a,1.3 1,a,1.4 2,a,1.5 2,a,1.6'],
  ])('are not made of %s', async (_, header, rows) => {
    expect(Object.keys(await seriesOf(table(header, rows)))).toEqual(header.split(','));
  });

  it('need an option if labels only take turns, or nothing names them', async () => {
    const turns = table('box,v', '0,a,20.5 1,b,4.5 2,a,20.6 3,b,4.6');
    await expect(read(turns)).rejects.toThrow(/--device-column "box".*--one-series/);
    await expect(read(turns.replace('box', '$box'))).rejects.toThrow("--device-column '$box' ");
    expect(await seriesOf(turns, { deviceColumn: 'box' })).toEqual(APART);
    expect(await seriesOf(turns, { metricColumn: 'box' })).toEqual({ 'a.v': APART['a v'], 'b.v': APART['b v'] });
    expect(Object.keys(await seriesOf(turns, { oneSeries: true }))).toEqual(['box', 'v']);
    await expect(read(table('v', '0,20.5 0,4.5 1,20.6 1,4.6'))).rejects.toThrow('2 rows repeat a timestamp');
  });

  it.each(['Bereich,v', 'model,v', 'Bereich,value'])(
    'need an option if they follow each other in %s',
    async (header) => {
      const content = table(header, '0,a,20.5 1,a,20.6 2,b,4.5 3,b,4.6');
      await expect(read(content)).rejects.toThrow(`--device-column "${header.split(',')[0]}"`);
    },
  );

  // biome-ignore format: one file per line
  it.each([
    ['similar values', table('box,v', '0,a,4.5 1,a,4.6 2,b,4.4 3,b,4.6')],
    ['numbers under a known heading', table('sensor,v', '0,1,4.5 1,1,4.6 2,2,4.4 3,2,4.6')],
    ['numbers under any heading', table('box,v', '0,101,20.5 1,101,20.6 2,102,4.4 3,102,4.6')],
    ['the same timestamps', table('v', '0,4.5 1,4.7 0,4.6 1,4.4')],
    ['the same timestamps, newest first', table('v', '2,4.5 1,4.7 0,4.6 2,4.4 1,4.6 0,4.5')],
    ['the same timestamps below a second header', `${table('v', '0,4.5 1,4.7')}\n${table('v', '0,4.6 1,4.4')}`],
    ['the same period', table('v', '0,20.5 2,20.6 4,20.7 1,4.5 3,4.6 5,4.4')],
    ...['Sensor: ', '# Serial number = ', 'Room,', 'Logger '].map((title) => [`the title ${title}`, `${title}a\n${table('v', '0,4.5 1,4.7')}\n\n${title}b\n${table('v', '2,4.6 3,4.4')}`]),
  ])('are refused if they follow each other with %s', async (_, content) => {
    await expect(read(content)).rejects.toThrow('--one-series');
    expect((await read(content, { oneSeries: true })).rows).toHaveLength(content.match(/^\d/gm)?.length ?? 0);
  });

  // biome-ignore format: one file per line
  it.each([
    ['overlapping downloads', table('v', '0,1.5 1,1.6 2,1.7 1,1.6 2,1.7 3,1.8')],
    ['downloads in reverse order', table('v', '3,9.5 4,9.6 5,9.7 0,1.5 1,1.6 2,1.7')],
    ['a repeated title', `# Sensor: a\n${table('v', '0,1 1,2 2,3')}\n# Sensor: a\n${table('v', '3,4 4,5 5,6')}`],
    ['weekdays', table('weekday,v', '0,Mo,1.5 1,Mo,1.6 2,Mo,1.7 3,Di,0.1 4,Di,0.2 5,Di,0.3')],
    ['a relay', table('relay,v', '0,0,1.5 1,0,1.6 2,0,1.5 3,1,900.5 4,1,900.6 5,1,900.5')],
    ['the end of daylight saving', `time,v\n${[0, 1, 2, 3, 4, 5].map((n) => `2026-10-25 02:${(n % 3) * 2}0,${n}`).join('\n')}`],
  ])('stay one despite %s', async (_, content) => {
    expect((await seriesOf(content))['v']).toHaveLength(6);
  });

  const wave = (n: number): number => Math.round(500 + 100 * Math.sin(n / 9)) / 100;
  const sixty = (header: string, row: (n: number, half: number) => unknown[]): string =>
    table(header, Array.from({ length: 60 }, (_, n) => row(n, Math.floor(n / 30))).join(' '));

  it.each([
    ['a new crop', sixty('crop,v', (n, half) => [n, ['tomato', 'basil'][half], wave(n)])],
    ['a new setpoint', sixty('setpoint,v', (n, half) => [n, 4 + 4 * half, wave(n) + 4 * half])],
    ['whole readings under the heading meter', sixty('meter,v', (n) => [n, 1000 + (n >> 3), wave(n)])],
    ['a clock that was set back', sixty('v', (n, half) => [n - 3 * half, 100.5 + n * half])],
    ['a second download with fewer decimals', sixty('v', (n, half) => [n % 30, wave(n % 30).toFixed(2 - half)])],
  ])('stay one across %s', async (_, content) => {
    expect((await seriesOf(content))['v']).toHaveLength(60);
  });

  it.each([
    ['time', sixty('box,v', (n, half) => [n + 10 * half, 'ab'[half], wave(n)])],
    ['value', sixty('box,v', (n, half) => [n, 'ab'[half], wave(n) + half / 2])],
  ])('are refused if a label changes at a break in %s', async (_, content) => {
    await expect(read(content)).rejects.toThrow('--device-column "box"');
  });

  it('get a warning if only an unknown label suggests them', async () => {
    const warnings = async (header: string, options: Options = {}): Promise<string> =>
      (await read(table(header, '0,a,20.5 1,a,20.6 2,b,20.4 3,b,20.6 4,a,20.5'), options)).warnings;
    expect(await warnings('box,v')).toMatch(/"box" \(a, b\) was read as a state.*--device-column "box"/);
    expect(await warnings('box,v', { oneSeries: true })).toBe('');
    expect(await warnings('mode,v')).toBe('');
  });

  it('are not joined from two tables for one period', async () => {
    const joined = (rows: string): string => `${table('v', '0,20.5 2,20.6 4,20.7')}\n${table('v', rows)}`;
    await expect(read(joined('1,4.5 3,4.6'))).rejects.toThrow(/line 5: a table for the same period.*--one-series/);
    expect((await read(joined('1,4.5 3,4.6'), { oneSeries: true })).rows).toHaveLength(5);
    expect((await read(joined('4,20.7 6,20.8'))).warnings).toContain('same period');
    expect((await read(joined('6,4.5 8,4.6'))).warnings).not.toContain('same period');
  });

  it('never merge, under any heading and in any order of rows', async () => {
    const input = fc.record({
      heading: fc.constantFrom('sensor', 'box', 'Messstelle', 'id', 'type'),
      labels: fc.constantFrom(['hall', 'freezer', 'shed'], ['1', '2', '3']),
      sensors: fc.integer({ min: 2, max: 3 }),
      length: fc.integer({ min: 3, max: 12 }),
      stagger: fc.constantFrom(0, 1),
      order: fc.constantFrom('time', 'newest', 'sensor'),
    });
    const property = fc.property(input, async ({ heading, labels, sensors, length, stagger, order }) => {
      const rows = labels.slice(0, sensors).flatMap((label, sensor) =>
        Array.from({ length }, (_, step) => ({
          minute: 5 * step + stagger * sensor,
          label,
          value: 10 * sensor + 0.5 + step / 4,
        })),
      );
      if (order !== 'sensor') rows.sort((a, b) => (order === 'time' ? 1 : -1) * (a.minute - b.minute));
      const content = table(`${heading},v`, rows.map((row) => `${row.minute},${row.label},${row.value}`).join(' '));
      await seriesOf(content).then(
        (series) => expect(Object.values(series).map((values) => values.length)).toEqual(Array(sensors).fill(length)),
        (error) => expect(error.message).toContain(`--device-column "${heading}"`),
      );
    });
    await fc.assert(property, { numRuns: cases(150) });
  });
});

describe('a local time that does not exist', () => {
  it('is refused if it would meet another row, and read with a fixed offset', async () => {
    const content = file('dst-standard-time-logger.csv');
    await expect(read(content, BERLIN)).rejects.toThrow(
      /line 3: "2026-03-29 02:00" did not exist.*--time-zone UTC\+01:00/,
    );
    const { timesMs } = await read(content, { timeZone: 'UTC+01:00' });
    expect(timesMs).toEqual([0, 1, 2, 3, 4].map((step) => Date.parse('2026-03-29T00:30Z') + step * 1_800_000));
  });

  it('is refused in any date format and zone', async () => {
    const content = 'time,v\n3/8/2026 2:10 AM,1\n3/8/2026 3:10 AM,2\n3/14/2026 2:10 AM,3';
    await expect(read(content, { timeZone: 'America/New_York' })).rejects.toThrow('--time-zone UTC-05:00');
  });

  it('is kept as the end of an interval', async () => {
    const { timesMs } = await read('time,v\n2026-03-29 01:45,1\n2026-03-29 02:00,2\n2026-03-29 03:15,3', BERLIN);
    expect(timesMs).toEqual(['00:45', '01:00', '01:15'].map((clock) => Date.parse(`2026-03-29T${clock}Z`)));
  });
});

describe('column options', () => {
  const content = table('A,Temp (°F),p,x', '0,41,68,101325,1');

  it('rename, convert and drop, and the report has the mapping', async () => {
    const options = {
      rename: ['a=cellar.temperature', 'Temp (°F)=hall', 'p=pressure'],
      unit: ['A=F', 'p=Pa'],
      drop: ['x'],
    };
    const { values, report } = await read(content, options);
    expect(values).toEqual([{ 'cellar.temperature': 5, hall: 20, pressure: 1013.25 }]);
    expect(report.mapping).toEqual([
      { from: 'A', to: 'cellar.temperature', unit: 'F' },
      { from: 'Temp (°F)', to: 'hall', unit: '°F' },
      { from: 'p', to: 'pressure', unit: 'Pa' },
    ]);
  });

  it('apply to the metrics of a long table', async () => {
    const options = { rename: ['Offtake=grid.energy'], drop: ['Injection'] };
    expect(await seriesOf(file('two-registers.csv'), options)).toEqual({ 'grid.energy': [0.25, 0.5] });
  });

  it('can keep the headings', async () => {
    expect(await seriesOf(content, { keepNames: true })).toMatchObject({ 'Temp (°F)': [68] });
  });

  it.each<[Options, string]>([
    [{ rename: ['B=c'] }, '--rename "B" names no column'],
    [{ rename: ['A'] }, 'COLUMN=NAME'],
    [{ rename: ['A=x'] }, 'which another column has'],
    [{ rename: ['Temp (°F)=pressure'] }, 'no unit of pressure'],
    [{ unit: ['p=Pa'] }, '--rename "p=NAME"'],
  ])('refuse %j', async (options, message) => {
    await expect(read(content, options)).rejects.toThrow(message);
  });
});
