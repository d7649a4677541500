import { describe, expect, it } from 'vitest';
import { NOW_MS } from '../support.ts';
import { upload } from './support.ts';

const near = (fields: Record<string, number>) =>
  Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, expect.closeTo(value, 2)]));

describe('weather stations', () => {
  it("converts Ecowitt's units, and gives each field its role", async () => {
    const body = [
      'PASSKEY=0123ABCD&stationtype=GW2000A_V3.1.5&runtime=60&dateutc=2025-12-31+23:59:30&tempinf=68&humidityin=45',
      'baromrelin=30&baromabsin=29&tempf=-4&humidity=80&winddir=090&windspeedmph=10&windgustmph=20&maxdailygust=30',
      'solarradiation=264.6&uv=2&rainratein=0.1&hourlyrainin=0.2&dailyrainin=0.5&totalrainin=10&drain_piezo=1',
      'temp2f=50&humidity2=60&soilmoisture1=35&tf_ch1=41&pm25_ch1=7&lightning=&lightning_num=3&leak_ch1=1',
      'wh65batt=1&batt2=0&soilbatt1=1.4&wh57batt=4&wh90batt=3.1&newsensor=5&freq=868M&model=GW2000A&interval=16',
    ];
    const { readings, messages } = await upload('ecowitt', body.join('&'));
    // biome-ignore format: a table
    expect(readings[0]?.metrics).toEqual(near({
      uptime: 60, 'indoor.temperature': 20, 'indoor.humidity': 45, pressure: 1015.917, 'absolute.pressure': 982.053, temperature: -20,
      humidity: 80, wind_direction: 90, wind_speed: 4.47, wind_gust: 8.941, wind_gust_daily_max: 13.411, solar_radiation: 264.6,
      uv_index: 2, rain_rate: 2.54, rain_last_hour: 5.08, 'daily.rain': 12.7, rain: 254, 'piezo.daily.rain': 25.4, temperature_2: 10,
      humidity_2: 60, moisture_1: 35, 'probe.temperature_1': 5, pm25_1: 7, lightning_counter: 3, leak_1: 1, 'wh65.battery_low': 1,
      battery_low_2: 0, 'soil.battery_voltage_1': 1.4, 'wh57.battery_level': 4, 'wh90.battery_voltage': 3.1, newsensor: 5,
    }));
    expect(readings).toMatchObject([{ device: 'box', tsMs: NOW_MS - 30_000, unavailable: ['lightning_distance'] }]);
    expect(readings[0]?.issues).toBeUndefined();
    expect(readings[0]?.units).toMatchObject({
      rain_last_hour: 'mm',
      wind_gust_daily_max: 'm/s',
      'wh90.battery_voltage': 'V',
    });
    const withRole = (role: string) =>
      Object.entries(readings[0]?.roles ?? {}).flatMap(([name, its]) => (its === role ? name : []));
    expect(withRole('counter')).toEqual(['daily.rain', 'rain', 'piezo.daily.rain', 'lightning_counter']);
    expect(withRole('diagnostic').filter((name) => name.includes('battery'))).toHaveLength(5);
    expect(String(messages[0]?.payload)).not.toContain('0123ABCD');
  });

  it("reads Wunderground's query, with `now` and missing values", async () => {
    const query =
      'ID=roof&PASSWORD=secret&action=updateraw&dateutc=now&tempf=32&dewptf=-9999&windchillf=14&baromin=-9999.0&rainin=1&UV=3&indoortempf=77&soiltemp2f=50&AqPM2.5=4&lowbatt=0&softwaretype=x&realtime=1&rtfreq=5';
    const { readings, reply } = await upload('wunderground', '', query);
    // biome-ignore format: a table
    expect(readings[0]?.metrics).toEqual({
      temperature: 0, wind_chill: -10, rain_last_hour: 25.4, uv_index: 3, 'indoor.temperature': 25, 'soil.temperature_2': 10, pm25: 4, battery_low: 0,
    });
    expect(readings).toMatchObject([
      { tsMs: undefined, unavailable: ['dew_point', 'pressure'], units: { wind_chill: '°C' } },
    ]);
    expect(reply).toBe('success');
  });

  it.each(['2031-01-01+00%3A00%3A00', 'soon'])('keeps a reading with the date %s, and reports that', async (date) => {
    const { readings } = await upload('wunderground', '', `tempf=32&dateutc=${date}`);
    expect(readings).toMatchObject([{ tsMs: undefined, metrics: { temperature: 0 }, issues: [{ field: 'ts' }] }]);
  });

  it("does not take Ambient Weather's good battery for a low one", async () => {
    expect((await upload('ecowitt', '', 'stationtype=AMBWeatherV4&tempf=32&batt1=1')).values).toEqual([
      { temperature: 0, batt1: 1 },
    ]);
  });

  it.each(['', 'hello', '{"tempf":1}'])('refuses %j', async (body) => {
    await expect(upload('ecowitt', body)).rejects.toMatchObject({ code: 'READING_SCHEMA' });
  });
});

describe('sensor.community', () => {
  const bodyOf = (values: Record<string, string>) =>
    JSON.stringify({
      esp8266id: '123',
      sensordatavalues: Object.entries(values).map(([value_type, value]) => ({ value_type, value })),
    });

  it('names particulates and converts pascals', async () => {
    // biome-ignore format: a table
    const body = bodyOf({
      SDS_P1: '12.50', SDS_P2: '6.20', BME280_temperature: '-3.10', BME280_pressure: '101325.00', BME280_humidity: '70.00',
      P1: '900', GPS_lat: '-200.000000', samples: '5000', min_micro: '28', interval: '145000', signal: '-71',
    });
    expect((await upload('sensor.community', body)).values).toEqual([
      {
        pm10: 12.5,
        pm25: 6.2,
        temperature: -3.1,
        pressure: 1013.25,
        humidity: 70,
        P1: 900,
        GPS_lat: null,
        signal_strength: -71,
      },
    ]);
  });

  it("keeps a sensor's field when another one fails", async () => {
    const memory = {};
    const send = async (values: Record<string, string>) =>
      (await upload('sensor.community', bodyOf(values), '', memory)).values[0];
    expect(await send({ temperature: '1', BMP280_temperature: '2' })).toEqual({
      temperature: 1,
      'BMP280.temperature': 2,
    });
    expect(await send({ BMP280_temperature: '3' })).toEqual({ 'BMP280.temperature': 3 });
  });
});

describe('LoRaWAN webhooks', () => {
  const ids = (device: string) => ({ device_id: device, application_ids: { application_id: 'farm' } });
  const deviceInfo = { applicationId: 'a1', devEui: '0102030405060708' };

  it.each(['north', 'south'])("decodes The Things Stack's uplink of %s", async (device) => {
    const uplink_message = { f_cnt: 7, decoded_payload: { TempC_SHT: 4.5 }, app_s_key: { key: 'hunter2' } };
    const { messages, readings } = await upload(
      'ttn-webhook',
      JSON.stringify({ end_device_ids: ids(device), uplink_message }),
    );
    expect(messages[0]?.topic).toBe(`v3/farm/devices/${device}/up`);
    expect(String(messages[0]?.payload)).not.toContain('hunter2');
    expect(readings).toMatchObject([{ device, values: { temperature: 4.5, f_cnt: 7 } }]);
  });

  it.each([
    [-18.5, -18.5],
    [3276.7, null],
    ['3276.7', null],
  ])("reads a Dragino probe's %j as %j", async (sent, stored) => {
    const object = { TempC_SHT: 4.5, TempC_DS: sent, energy: 3276.7 };
    const uplink_message = { decoded_payload: object };
    const { readings } = await upload('ttn-webhook', JSON.stringify({ end_device_ids: ids('north'), uplink_message }));
    expect(readings).toMatchObject([{ values: { temperature: 4.5, TempC_DS: stored, energy: 3276.7 } }]);
  });

  it.each([
    ['up', { deviceInfo, fCnt: 3, object: { temperature: 9 } }, { temperature: 9, f_cnt: 3 }],
    ['status', { deviceInfo, margin: 6, batteryLevel: 80 }, { margin: 6, battery: 80 }],
    [
      'up',
      { applicationID: '1', devEUI: 'AQIDBAUGBwg=', objectJSON: '{"temperature":2}' },
      { temperature: 2, f_cnt: 0 },
    ],
  ])("decodes ChirpStack's event %s", async (event, json, values) => {
    const { readings } = await upload('chirpstack-webhook', JSON.stringify(json), `event=${event}`);
    expect(readings).toMatchObject([{ device: '0102030405060708', values }]);
  });

  it('accepts other events, and stores nothing', async () => {
    const join = await upload('ttn-webhook', JSON.stringify({ end_device_ids: ids('north'), join_accept: {} }));
    const log = await upload('chirpstack-webhook', JSON.stringify({ deviceInfo }), 'event=log');
    for (const result of [join, log]) expect(result).toMatchObject({ messages: [], reply: 'ignored' });
  });

  it.each([
    ['ttn-webhook', '\n\x12\x01', '', 'not Protobuf'],
    ['ttn-webhook', JSON.stringify({ end_device_ids: ids('a/#'), uplink_message: {} }), '', 'device_id'],
    ['chirpstack-webhook', '{}', '', '?event='],
    ['chirpstack-webhook', '{}', 'event=up', 'devEui'],
  ] as const)('%s refuses %j', async (kind, body, query, cause) => {
    await expect(upload(kind, body, query)).rejects.toThrow(cause);
  });
});
