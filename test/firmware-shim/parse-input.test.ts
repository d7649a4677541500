import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { columnsOfHeader, encodeReading, encodeSenml, type LineFormat, valuesOf } from '../../core/protocol/index.ts';
import { parseInput, readingsOf } from '../../firmware-shim/socket/parse-input.ts';
import { fieldsOf, NOW_MS, readingOf } from '../core/protocol/payload/support.ts';

/** The payload that the shim publishes for a line. */
function published(line: string): string {
  const [{ values = {}, tsMs = NOW_MS } = {}] = parseInput(line, NOW_MS);
  return encodeReading({ tsMs, seq: undefined, boot: undefined, timeQuality: 'est', metrics: values });
}

/** The fields that a gateway stores for a line, which must be the same if the shim sends it late. */
function stored(line: string): unknown {
  const pack = encodeSenml({ site: 'home', device: 'd1' }, [JSON.parse(published(line))]);
  expect(fieldsOf(pack, 'd1/backfill')).toEqual(fieldsOf(published(line)));
  return fieldsOf(published(line))[0];
}

describe('a line that release 0.2.0 took', () => {
  it.each([
    ['{"temperature":21.5,"door":true}', { temperature: 21.5, door: true }, undefined],
    ['{"ts":1763799999000,"seq":9,"boot":"x","co2":600}', { co2: 600 }, 1_763_799_999_000],
    ['{"soil":"33.5","relay":"ON","id":"007","t":null}', { soil: '33.5', relay: 'ON', id: '007', t: null }, undefined],
    ['{"n":"1,013","date":"2020-01-01"}', { n: '1,013', date: '2020-01-01' }, undefined],
    ['temperature value=21.5', { temperature: 21.5 }, undefined],
    ['reading temperature=21.5,humidity=40i', { temperature: 21.5, humidity: 40 }, undefined],
    ['bme280 temperature=-1.5e1 1763799999000000000', { bme280_temperature: -15 }, 1_763_799_999_000],
    ['cpu,host=pi,cpu=cpu-total usage_idle=98.1', { cpu_cpu_total_usage_idle: 98.1 }, undefined],
    ['temperature,room=kitchen value=3u', { temperature_kitchen: 3 }, undefined],
    ['m,b=2u,a= x=+1.5,y=.5,z="=+1u"', { m__2u_x: 1.5, m__2u_y: 0.5, m__2u_z: '=+1u' }, undefined],
    ['probe:1  t=2', { probe_1_t: 2 }, undefined],
    [
      'my\\ sensor,a\\,b=c\\=d x="he said \\"hi, you\\"",ok=t',
      { my_sensor_c_d_x: 'he said "hi, you"', my_sensor_c_d_ok: true },
      undefined,
    ],
  ])('keeps its names and values: %s', (line, values, tsMs) => {
    expect(parseInput(line, NOW_MS)).toEqual([{ values, tsMs }]);
  });
});

it.each<[string, object]>([
  ['21.5', { value: 21.5 }],
  ['21,5 °C', { value: 21.5 }],
  ['temp:21.5,hum:40', { temp: 21.5, hum: 40 }],
  ['temp=21.5 hum=40', { temp: 21.5, hum: 40 }],
  ['temp=21.5,rain=0 hum=40', { temp: 21.5, rain: 0, hum: 40 }],
  ['temp=21,5;hum=40,25;', { temp: 21.5, hum: 40.25 }],
  ['Temp: 21.5 C', { Temp: 21.5 }],
  ['Temp: 21,5 C | Hum: 40 %', { Temp: 21.5, Hum: 40 }],
  ['Temp: 21.5\tSoil moisture: 40', { Temp: 21.5, 'Soil moisture': 40 }],
  ['Temp: 21.5 C Hum: 40%', { Temp: 21.5, Hum: 40 }],
  [
    'Humidity: 40.00%  Temperature: 21.50°C 70.70°F  Heat index: 20.90°C 69.62°F',
    { Humidity: 40, Temperature: 21.5, 'Heat index': 20.9 },
  ],
  ['Humidity: nan %\tTemp: nan *C\tLight: 3', { Light: 3, unavailable_text: 'Humidity Temp' }],
  ['Approx. Altitude = 100.00 m', { 'Approx. Altitude': 100 }],
  ['DHT22: Temp: 21.5, Z: 9.81 m/s^2', { 'DHT22.Temp': 21.5, 'DHT22.Z': 9.81 }],
  ['[21.5, 40]', { 'value.0': 21.5, 'value.1': 40 }],
  ['sensor = 512\t output = 127', { sensor: 512, output: 127 }],
  ["temp=48.3'C", { temp: 48.3 }],
  ['temperature: 70.7 *F, Distance: 12cm, Weight: 1.2 kg', { temperature: 21.5, Distance: 12, Weight: 1.2 }],
  ['Temp: 21.5, Pump: ON, Mode: eco, id: 007', { Temp: 21.5, Pump: 1, Mode_text: 'eco', id_text: '007' }],
  ['{"inside":{"t":20},"phase":[1,2]}', { 'inside.t': 20, 'phase.0': 1, 'phase.1': 2 }],
  ["{'temperature': 21.5, 'ok': True}", { temperature: 21.5, ok: 1 }],
  ['{"temperature":70.7,"unit":"F"}', { temperature: 21.5, unit_text: 'F' }],
  ['{"a":{"temperature":70.7,"unit":"F"}}', { 'a.temperature': 21.5, 'a.unit_text': 'F' }],
  ['{"2":5,"1":4}', { 1: 4, 2: 5 }],
])('stores %j', (line, fields) => {
  expect(stored(line)).toEqual(fields);
  expect(published(line)).toMatch(/^\{"ts":/);
});

it('keeps units and unavailable names, also in a late reading', () => {
  const late = encodeSenml({ site: 'home', device: 'd1' }, [JSON.parse(published('Weight: 1.2 kg; Air temp: nan'))]);
  for (const reading of [readingOf(published('Weight: 1.2 kg; Air temp: nan')), readingOf(late, 'd1/backfill')])
    expect(reading).toMatchObject({ units: { Weight: 'kg' }, unavailable: ['Air temp'] });
});

it('takes each reading of a list, with its time', () => {
  expect(parseInput('[{"time":"2027-01-15T07:00:00Z","t":1},{"ts":1799999999,"t":2}]', NOW_MS)).toEqual([
    { values: { t: 1 }, tsMs: NOW_MS - 3_600_000 },
    { values: { t: 2 }, tsMs: NOW_MS - 1_000 },
  ]);
});

it.each([
  ['garbage', 'LINE_PROTOCOL', 'is not a number'],
  ['Sensor readings:', 'LINE_PROTOCOL', 'is not a number'],
  ['-------', 'LINE_PROTOCOL', 'is not a number'],
  ['m x=', 'LINE_PROTOCOL', ''],
  ['m x="open', 'LINE_PROTOCOL', ''],
  [',a=b x=1', 'LINE_PROTOCOL', ''],
  ['m,a x=1', 'LINE_PROTOCOL', ''],
  ['temp:21.5 hum=40', 'LINE_PROTOCOL', ''],
  ['m x=1 1700000000 x', 'SOCKET_INPUT', 'is not one number'],
  ['9 x=1', 'SOCKET_INPUT', 'not a valid metric name'],
  ['[123] Temp: 21.5', 'LINE_PROTOCOL', ''],
  ['Temp: 21.5 Soil moisture: 40', 'SOCKET_INPUT', 'may be a unit or part of the next name'],
  ['21.5,40', 'SOCKET_INPUT', 'has values without names'],
  ['21.5 40', 'SOCKET_INPUT', 'has values without names'],
  ['21,5', 'SOCKET_INPUT', 'may be two values or have a decimal comma'],
  ['p: 1,013 hPa', 'SOCKET_INPUT', 'thousands separator'],
  ['t: 21.5,40', 'SOCKET_INPUT', 'is not one number'],
  ['IP address: 192.168.1.5', 'SOCKET_INPUT', 'is not one number'],
  ['{"temperature":"broken"}', 'READING_SCHEMA', 'temperature is not a number'],
  ['{"temperature":21', 'READING_NOT_JSON', ''],
  ['{}', 'READING_SCHEMA', 'no metrics'],
  [`m x=1 ${NOW_MS + 3_600_000}000000`, 'READING_STAMP_FUTURE', ''],
  ['m x=1 1', 'READING_STAMP_PAST', ''],
])('refuses %j with %s', (line, code, cause) => {
  expect(() => parseInput(line, NOW_MS)).toThrow(expect.objectContaining({ code }));
  expect(() => parseInput(line, NOW_MS)).toThrow(new RegExp(cause));
});

describe('a row with named columns', () => {
  const read = (line: string, format: LineFormat) => readingsOf(line, NOW_MS, format).map(valuesOf);

  it('is read back under any separator, also with decimal commas', async () => {
    const numbers = fc.array(fc.integer({ min: -99_999, max: 99_999 }), { minLength: 1, maxLength: 6 });
    const forms = fc.constantFrom(',', ', ', ';', '; ', '\t', ' ', ' | ');
    await fc.assert(
      fc.property(numbers, forms, fc.boolean(), (hundredths, separator, hasComma) => {
        const columns = hundredths.map((_, at) => `c${at}`);
        const cells = hundredths.map((each) => (each / 100).toFixed(2).replace('.', hasComma ? ',' : '.'));
        const row = () => read(cells.join(separator), { columns });
        if (hasComma && separator === ',' && cells.length > 1) expect(row).toThrow('columns are named');
        else expect(row()).toEqual([Object.fromEntries(columns.map((name, at) => [name, hundredths[at]! / 100]))]);
      }),
      { seed: 1 },
    );
  });

  it('takes its order from a header of exactly those columns', () => {
    const columns = ['temp', 'hum'];
    for (const header of ['hum,temp', 'Hum; Temp', '"hum"\t"temp"', '# hum temp'])
      expect(columnsOfHeader(header, columns), header).toEqual(['hum', 'temp']);
    for (const other of ['hum,hum', 'hum', 'hum,temp,co2', '40,21.5'])
      expect(columnsOfHeader(other, columns), other).toBeUndefined();
  });

  it('may have gaps, units and a final separator, and is never a header', () => {
    const format = { columns: ['temperature', 'humidity'] };
    expect(read('[21.5, 40]', format)).toEqual([{ temperature: 21.5, humidity: 40 }]);
    expect(read('nan,40,', format)).toEqual([{ temperature: null, humidity: 40 }]);
    expect(read('70.7 F,', format)).toEqual([{ temperature: 21.5, humidity: null }]);
    expect(read('"21.5","40"', format)).toEqual([{ temperature: 21.5, humidity: 40 }]);
    expect(() => read('temperature,humidity', format)).toThrow('is not a number');
    expect(() => read('21.5', format)).toThrow('has 1 values, but 2 columns');
  });
});

it.each([' ', '\t', 'a', '1', '1 ', 'a ', 'a:', ',a', '\\', '"', '|', '=1'])(
  'decides on 64 KiB of %j in linear time',
  (part) => {
    // A quadratic search would exceed the test's timeout.
    for (const start of ['', 'a=1', 'm x='])
      expect(() => parseInput(`${start}${part.repeat(65_000 / part.length)}!=`, NOW_MS)).toThrow();
  },
);
