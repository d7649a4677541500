import { describe, expect, test } from 'vitest';
import { DEVICE_SCOPE, volatileStore } from '../../../core/inputs/declarations.ts';
import { readInfluxWrite } from '../../../core/inputs/http/influxdb.ts';
import { createInputs, inputsSchema } from '../../../core/inputs/index.ts';
import { UnreadTopics } from '../../../core/inputs/unread-topics.ts';
import { decodeMessage, valuesOf } from '../../../core/protocol/index.ts';
import { decoder, NOW_MS, summary } from './support.ts';

/** Decodes a message for a device that already has `fields`. */
function readings(topic: string, body: string | object, rules: object[] = [], fields: string[] = []) {
  const payload = Buffer.from(typeof body === 'string' ? body : JSON.stringify(body));
  const inputs = createInputs(inputsSchema.parse({ rules }));
  return decodeMessage(
    { topic, payload, receivedMs: NOW_MS, account: '' },
    { site: 'home', timeZone: 'UTC', inputs, fieldsOf: () => fields },
  ).map(({ device, reading }) => ({ device, ...reading, values: valuesOf(reading!) }));
}

describe("Home Assistant's InfluxDB lines", () => {
  function write(entity: string, fields: string, measurement = entity, decode = decoder()) {
    const [domain, id] = entity.split('.');
    const body = Buffer.from(`${measurement},domain=${domain},entity_id=${id} ${fields}`);
    const { messages, refusal } = readInfluxWrite({
      site: 'home',
      device: 'ha',
      query: '',
      body,
      receivedMs: NOW_MS,
      memory: {},
    });
    expect(refusal).toBeUndefined();
    return summary(messages.flatMap(({ topic, payload }) => decode(topic, payload)))[0]?.[1];
  }

  // biome-ignore format: a table
  test.each<[string, string, object, string?]>([
    ['weather.home', 'temperature=41,temperature_unit_str="°F",wind_speed=36,wind_speed_unit_str="km/h"', { temperature: 5, wind_speed: 10 }],
    ['weather.home', 'dew_point=32,temperature_unit_str="°F",pressure=100,pressure_unit_str="kPa",humidity=80', { dew_point: 0, pressure: 1000, humidity: 80 }],
    ['climate.hall', 'current_temperature=68,temperature=70,min_temp=45,max_temp=95', { temperature: 20 }],
    ['climate.hall', 'current_temperature=41,min_temp=41,max_temp=86', { temperature: 5 }],
    ['climate.hall', 'current_temperature=21,min_temp=7,max_temp=35,current_humidity=40', { temperature: 21, humidity: 40 }],
    ['climate.hall', 'current_temperature=41,min_temp=40,max_temp=90', { temperature: 5 }],
    ['climate.cooler', 'current_temperature=68,min_temp=61,max_temp=79', { temperature: 20 }],
    ['sensor.washer', 'value=10,device_class_str="duration"', { value: 10 }, 'min'],
    ['climate.flow', 'current_temperature=62,min_temp=20,max_temp=80', { temperature: 62 }],
    ['climate.hall', 'current_temperature=21', { temperature: 21 }],
    ['climate.hall', 'current_temperature=68', { current_temperature: 68 }],
    ['climate.sauna', 'current_temperature=80,min_temp=40,max_temp=110', { current_temperature: 80 }],
    ['water_heater.tank', 'current_temperature=122,min_temp=110,max_temp=140', { temperature: 50 }],
    ['water_heater.tank', 'current_temperature=55,min_temp=40,max_temp=85', { temperature: 55 }],
    ['switch.heater_power', 'state="on",value=1', { value: 1, state: true }],
    ['sensor.heater_power', 'state="on",value=1', { value: 1, state: true }],
    ['binary_sensor.sink_moisture', 'state="on",value=1,device_class_str="moisture"', { value: 1, state: true }],
    ['sensor.bad', 'value=55,device_class_str="humidity"', { humidity: 55 }, '%'],
    ['sensor.office', 'value=800,device_class_str="carbon_dioxide"', { co2: 800 }, 'ppm'],
    ['sensor.roof', 'value=36,device_class_str="wind_speed"', { wind_speed: 10 }, 'km/h'],
    ['sensor.attic', 'value=41,device_class_str="temperature",unit_of_measurement_str="°F"', { temperature: 5 }],
    ['sensor.rise', 'value=9,device_class_str="temperature_delta"', { temperature_delta: 9 }, '°F'],
    ['sensor.mains', 'value=5,device_class_str="monetary"', { value: 5 }, 'EUR'],
  ])('%s %s', (entity, fields, values, measurement) => {
    expect(write(entity, fields, measurement)).toEqual(values);
  });

  test("continues a leak sensor's field, as release 0.6.0 named it", () => {
    const store = volatileStore();
    store.set(`${DEVICE_SCOPE}home/sink`, 'names', '["1pyt6tg.moisture","1pyt6tg.state"]');
    const values = write('binary_sensor.sink_moisture', 'state="on",value=1', undefined, decoder({}, store));
    expect(values).toEqual({ moisture: 1, state: true });
  });

  test('stores a price beside long attributes', () => {
    const hours = Array.from({ length: 300 }, (_, at) => `hour_${at}=1`);
    const fields = `value=0.25,raw_today_str="${"{'start': 1, 'value': 0.2}, ".repeat(3_000)}",${hours}`;
    expect(write('sensor.nordpool', fields, 'EUR/kWh')).toEqual({ value: 0.25 });
  });

  test.each([
    ['sensor.bad', 'value=55', 'value=56,device_class_str="humidity"', { value: 56 }],
    ['climate.flow', 'current_temperature=40', 'current_temperature=56', { temperature: 56 }],
  ])('keeps the field that %s has', (entity, first, later, values) => {
    const decode = decoder();
    write(entity, first, '%', decode);
    expect(write(entity, later, '%', decode)).toEqual(values);
  });
});

describe("a weather station's upload over MQTT", () => {
  const FORM = 'PASSKEY=0123456789ABCDEF&stationtype=GW3000A&tempf=41.00&humidity=88&windspeedmph=10';
  const METRIC = { temperature: 5, humidity: 88, wind_speed: 4.4704 };
  const rule = { topic: 'ecowitt/{device}' };

  test.each(['ecowitt/A1', 'mesh/v1/home/A1/state', 'mesh/v1/home/A1/weather'])('is converted on %s', (topic) => {
    expect(readings(topic, FORM, [rule]).map(({ values, texts }) => [values, texts])).toEqual([[METRIC, undefined]]);
  });

  test.each([
    '2025-12-31+23:59:00',
    '2025-12-31%2023%3A59%3A00',
    '2025-12-31 23:59:00',
    '2026-01-01T00:59:00%2B01:00',
    NOW_MS - 60_000,
  ])('has the time %s', (date) => {
    const [reading] = readings('ecowitt/A1', `${FORM}&dateutc=${date}&solarradiation=5&freq=868M`, [rule]);
    expect(reading?.values).toEqual({ ...METRIC, solar_radiation: 5 });
    expect(reading).toMatchObject({ tsMs: NOW_MS - 60_000, units: { solar_radiation: 'W/m²' } });
  });

  test('continues the keys that a device has or a rule names, except the passkey', () => {
    const sent = { stationtype: 'GW3000A', humidity: 88, windspeedmph: 10 };
    expect(readings('ecowitt/A1', FORM, [rule], ['tempf'])[0]?.values).toEqual({ ...METRIC, ...sent, tempf: 41 });
    const own = { ...rule, rename: { tempf: 'temperature' }, units: { tempf: '°F' } };
    expect(readings('ecowitt/A1', FORM, [own])[0]?.values).toEqual({ ...sent, temperature: 5 });
  });

  test('takes options for its converted fields, and a device from its keys', () => {
    const [reading] = readings('w', FORM, [{ topic: 'w', device: '{stationtype}', offset: { temperature: 1 } }]);
    expect([reading?.device, reading?.values]).toEqual(['GW3000A', { ...METRIC, temperature: 6 }]);
  });

  test('is listed as unread without its passkey', () => {
    const unread = new UnreadTopics({ wallMs: () => NOW_MS }, () => true);
    unread.note('roof', 'ecowitt/A1', Buffer.from(FORM));
    expect(unread.list(true).topics[0]?.sample).toBe(FORM.replace('0123456789ABCDEF', 'hidden'));
  });
});

describe('a message that names its device', () => {
  const BODY = { from: 1001, payload: { temperature: 4 } };

  test.each(['msh/EU/2/json/+', 'msh/EU/2/json/{level5}', 'msh/+/+/json/+', 'msh/#'])(
    'has one set of fields under %s',
    (topic) => {
      const decode = decoder({ rules: [{ topic, device: '{from}' }] });
      for (const gateway of ['!a1b2c3d4', '!0badcafe', 'gw-barn', 'A4:C1:38:00:00:01'])
        expect(summary(decode(`msh/EU/2/json/${gateway}`, BODY))).toEqual([['1001', { temperature: 4 }]]);
    },
  );

  test.each([
    ['m/+', 'L1', 'L2', { power: 1 }],
    ['m/+', '1', '2', { power: 1 }],
    ['m/+', 'temperature', 'humidity', { mean: 1 }],
    ['m/+', 'depth', 'flow', { value: 1 }],
    ['m/+', 'inlet', 'outlet', { temperature: 1 }],
    ['m/{level2}', 'inlet', 'outlet', { temperature: 1 }],
    ['m/#', 'gw1/inlet', 'gw1/outlet', { temperature: 1 }],
    ['m/{side}', 'north', 'south', { power: 1 }],
  ])('keeps apart under %s the levels %s and %s', (topic, one, other, values) => {
    const decode = decoder({ rules: [{ topic, device: '{id}' }] });
    const [first, second] = [one, other].map((level) => summary(decode(`m/${level}`, { id: 'a', ...values })));
    expect(first).not.toEqual(second);
  });

  test('takes any level named {gateway} for one, and leaves in the payload what would clash', () => {
    const body = { from: 1001, id: 1, payload: { id: 2, time: 3, temperature: 4 } };
    const [reading] = readings('msh/barn', body, [{ topic: 'msh/{gateway}', device: '{from}' }]);
    expect(reading?.values).toEqual({ id: 1, 'payload.id': 2, 'payload.time': 3, temperature: 4 });
  });

  test('keeps `payload` in the names that the device or the rule has', () => {
    const [rule, field] = [{ topic: 'msh/+', device: '{from}' }, 'payload.temperature'];
    expect(readings('msh/!a1b2c3d4', BODY, [rule], [field])[0]?.values).toEqual({ [field]: 4 });
    expect(readings('msh/!a1b2c3d4', BODY, [{ ...rule, pick: ['payload'] }])[0]?.values).toEqual({ [field]: 4 });
  });

  test('continues the fields that the device has under a level', () => {
    const rules = [{ topic: 'msh/{level2}', device: '{from}' }];
    const field = '!a1b2c3d4.payload.temperature';
    expect(readings('msh/!a1b2c3d4', BODY, rules, [field])[0]?.values).toEqual({ [field]: 4 });
  });
});

describe('a time in an object', () => {
  const TIMES = [NOW_MS - 120_000, NOW_MS - 60_000];
  const iso = (ms: number): string => new Date(ms).toISOString();
  const rules = [{ topic: 'logger', device: 'd' }];

  test.each<[string, (ms: number) => object]>([
    ['value', (ms) => ({ value: ms / 1_000 })],
    ['$date', (ms) => ({ $date: iso(ms) })],
    ['$numberLong', (ms) => ({ $date: { $numberLong: String(ms) } })],
    ['seconds', (ms) => ({ seconds: ms / 1_000, nanos: 0 })],
    ['utc', (ms) => ({ date: '2025-12-31', utc: iso(ms) })],
  ])('is read from %s', (_, wrap) => {
    const list = TIMES.map((ms, at) => ({ timestamp: wrap(ms), temperature: { value: 17.25 + at } }));
    for (const topic of ['mesh/v1/home/d/state', 'logger'])
      for (const body of [{ sensorData: list }, { data: list }, list])
        expect(readings(topic, body, rules).map(({ tsMs, metrics }) => [tsMs, metrics?.['temperature']])).toEqual([
          [TIMES[0], 17.25],
          [TIMES[1], 18.25],
        ]);
  });

  test('is no field of a sample', () => {
    const log = TIMES.map((ms) => ({ time: { value: ms, unit: 'ms' }, x: 1 }));
    expect(readings('logger', { log }, rules).map(({ values }) => values)).toEqual([{ x: 1 }, { x: 1 }]);
  });

  test.each([{ value: 12, unit: 's' }, { sunrise: NOW_MS - 1 }, { value: '2025-12-31 12:00', zone: 'Asia/Tokyo' }])(
    'is not %j',
    (time) => {
      expect(readings('mesh/v1/home/d/state', { time, x: 1 })[0]?.tsMs).toBeUndefined();
    },
  );

  test("keeps a list's name in the fields that have it", () => {
    const [reading] = readings('logger', { sensorData: [{ ts: TIMES[0], x: 1 }] }, rules, ['sensorData.x']);
    expect(reading?.values).toEqual({ 'sensorData.x': 1 });
  });
});
