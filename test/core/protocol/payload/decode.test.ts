import { describe, expect, it } from 'vitest';
import { decodeMessage, deviceId, type Observation, parseTimestamp } from '../../../../core/protocol/index.ts';
import { decode, fieldsOf, NOW_MS, OPTIONS, readingOf } from './support.ts';

describe('values', () => {
  it.each<[string | Buffer, object]>([
    ['{"temp":"27.5","temperature":" 21.50"}', { temp: 27.5, temp_text: '27.5', temperature: 21.5 }],
    ['{"relay":"ON","door":false,"power":"off"}', { relay: 1, relay_text: 'ON', door: 0, 'power.state': 0 }],
    ['{"code":"00123","id":"42","chip":"12E456"}', { code_text: '00123', id_text: '42', chip_text: '12E456' }],
    ['{"a":nan,"b":-Infinity,"c":ovf,"d":,"e":?,"f":1e999,"v":1}', { v: 1, unavailable_text: 'a b c d e f' }],
    ['{"temperature":"70.7 °F","humidity":"40,5%"}', { temperature: 21.5, humidity: 40.5 }],
    ['{"room":"3A","rgb":"255,128,100"}', { room_text: '3A', rgb_text: '255,128,100' }],
    ['{"in":{"t":1},"p":[2,{"x":3}]}', { 'in.t': 1, 'p.0': 2, 'p.1.x': 3 }],
    ["{'t': 21.5, 'ok': True, 'h': None}", { t: 21.5, ok: 1, unavailable_text: 'h' }],
    ['{t:+021.50,h:.5,p:5.,}', { t: 21.5, h: 0.5, p: 5 }],
    ['\uFEFF{"v":1}\r\n\0\0stale', { v: 1 }],
    ['"{\\"v\\":1}"', { v: 1 }],
    [Buffer.from('{"T °C":1}\xff\xfe', 'latin1'), { 'T °C': 1 }],
    [Buffer.concat([Buffer.from('{"温度":1}'), Buffer.of(0xff)]), { 温度: 1 }],
    [' 21.50\0', { value: 21.5 }],
    ['{"t":1,"t":2}', { t: 2, 't~2': 1 }],
    ['{"error":"none","humidity":"none"}', { error_text: 'none', unavailable_text: 'humidity' }],
    ['[1,2]', { 'value.0': 1, 'value.1': 2 }],
    ['{"pm2.5":1,"pm2_5":2,"PM2 5":3,"pm2":{"5":4}}', { 'pm2.5': 1, pm2_5: 2, 'PM2 5': 3, 'pm2.5~2': 4 }],
    ['{"mode_text":1,"device":"x","site":2}', { 'mode_text.value': 1, device_text: 'x', 'site.value': 2 }],
    ['{"timestamp":1799999940,"v":1}', { timestamp: 1_799_999_940, v: 1 }],
    ['{"seq":"2","boot":12,"v":1}', { seq: 2n, boot: '12', v: 1 }],
    ['{"soil":"33,5","current":"0,125"}', { soil: 33.5, soil_text: '33,5', current: 0.125 }],
    ['21,5', { value: 21.5 }],
    ['{"temperature":70.7,"humidity":40,"unit":"F"}', { temperature: 21.5, humidity: 40, unit_text: 'F' }],
    ['{"temperature":70.7,"TempUnit":"F"}', { temperature: 21.5, TempUnit_text: 'F' }],
    ['{"pressure":101325,"units":{"pressure":"Pa"}}', { pressure: 1013.25, 'units.pressure_text': 'Pa' }],
    ['{"humidity":40,"co2":400,"unit":"%"}', { humidity: 40, co2: 400, unit_text: '%' }],
    ['{"temperature":{"value":70.7,"unit":"°F","age":2}}', { temperature: 21.5, 'temperature.age': 2 }],
    ['{"in":{"power":"2","power_unit":"kW"}}', { 'in.power': 2000, 'in.power_unit_text': 'kW' }],
    ['[{"name":"t","value":1},{"name":"h","value":2}]', { t: 1, h: 2 }],
    [
      '[{"sensor":"a","type":"temperature","value":50,"unit":"F"},{"key":"seq","val":2}]',
      { 'a.temperature': 10, 'seq.value': 2 },
    ],
    ['{"s":[{"name":"t","value":1},{"name":"h","value":2}]}', { 's.t': 1, 's.h': 2 }],
    ['{"name":"t","value":1}', { name_text: 't', value: 1 }],
  ])('stores %j', (payload, fields) => {
    expect(fieldsOf(payload)).toEqual([fields]);
    expect(readingOf(payload).issues).toBeUndefined();
  });

  it.each([
    ['temperature', '21.5', { temperature: 21.5 }],
    ['soil', '33,5', { soil: 33.5 }],
    ['air', '{"temperature":50,"unit":"F"}', { 'air.temperature': 10, 'air.unit_text': 'F' }],
    ['mode', 'eco', { mode_text: 'eco' }],
    ['tank/fill level', '+7', { 'tank.fill level': 7 }],
    ['pressure', '{"value":101325,"unit":"Pa","rssi":-3}', { pressure: 1013.25, 'pressure.rssi': -3 }],
  ])('stores the metric topic %s', (metric, payload, fields) => {
    expect(fieldsOf(payload, `d1/${metric}`)).toEqual([fields]);
  });

  it.each([
    '[{"ts":1799999940,"v":1},{"ts":1799999950,"v":2}]',
    '{"ts":1799999940,"v":1}\n{"ts":1799999950,"v":2}',
    '{"readings":[{"ts":1799999940,"v":1},{"ts":1799999950,"v":2}]}',
    '[{"ts":1799999940,"name":"v","value":1},{"ts":1799999950,"name":"v","value":2}]',
  ])('splits %j', (payload) => {
    expect(decode(payload).map(({ reading }) => [reading?.tsMs, reading?.metrics])).toEqual([
      [NOW_MS - 60_000, { v: 1 }],
      [NOW_MS - 50_000, { v: 2 }],
    ]);
  });

  it.each([
    ['temperature', '{"v":1,"temperature":"warm"}'],
    ['log', `{"v":1,"log":"${'x'.repeat(257)}"}`],
    ['seq', '{"v":1,"seq":-1}'],
    ['seq', '{"v":1,"seq":0,"boot":5}'],
    ['n', '{"v":1,"n":"1,013"}'],
    ['battery', '{"v":1,"battery":3.1,"battery_unit":"V"}'],
    ['id', '[{"id":1,"v":1,"value":3},{"id":2,"v":2,"value":4}]'],
    ['tq', '{"v":1,"tq":5}'],
    ['time', '{"v":1,"time":"2027-01-15T11:00:00"}'],
    ['ts', '{"v":1,"ts":"01/02/2027 10:00"}'],
    ['(payload)', '{"v":1}5}'],
    ['a.255', JSON.stringify({ v: 1, a: Array(20_000).fill(0) })],
    [`a${'.0'.repeat(11)}`, `{"v":1,"a":${'['.repeat(20_000)}1${']'.repeat(20_000)}}`],
  ])('reports the field %s and keeps the others', (field, payload) => {
    expect(readingOf(payload)).toMatchObject({ metrics: { v: 1 }, tsMs: undefined, issues: [{ field }] });
  });

  it.each([
    ['truncated JSON', '{"v":21.', 'READING_NOT_JSON'],
    ['an unquoted decimal comma', '{"v":21,5}', 'READING_NOT_JSON'],
    ['UTF-16', Buffer.from('21', 'utf16le'), 'READING_NOT_JSON'],
    ['an empty payload', '', 'READING_NOT_JSON'],
    ['endless nesting', '['.repeat(60_000), 'READING_TOO_LARGE'],
  ])('rejects %s', (_, payload, code) => {
    expect(() => decode(payload)).toThrow(expect.objectContaining({ code }));
  });
});

it('converts a stated unit once when a dead letter is replayed', () => {
  const [update] = decode([{ temperature: 50, unit: 'F' }]);
  expect(readingOf(update!.toPayload!()).metrics['temperature']).toBe(10);
});

describe('timestamps', () => {
  it.each([
    ...[1_799_999_940.25, '1799999940.25', 1_799_999_940_250.2, 1_799_999_940_250_000, '1799999940250000000'],
    ...['2027-01-15T07:59:00.25Z', '2027-01-15 08:59:00,250', '2027-01-15T02:29:00.250999-0530', '20270115T075900.25Z'],
  ])('reads %j under any time key', (time) => {
    for (const key of ['ts', 'Time', '@timestamp', 'date_time']) {
      expect(readingOf({ [key]: time, v: 1 })).toMatchObject({ tsMs: NOW_MS - 59_750, timeQuality: 'est' });
    }
  });

  it.each([
    0,
    -1,
    null,
    734_120,
    1_200_000_000,
    4_000_000_000,
    '1970-01-01T00:05:12',
    '2000-01-01 03:00:00',
    '2026-02-30T10:00Z',
  ])('uses the receive time for %j', (ts) => {
    expect(readingOf({ ts, tq: 'sync', v: 1 })).toMatchObject({ tsMs: undefined, timeQuality: 'none' });
  });

  it('resolves the repeated hour of daylight saving by the receive time', () => {
    for (const utcMs of [Date.parse('2026-10-25T00:30Z'), Date.parse('2026-10-25T01:30Z')]) {
      expect(parseTimestamp('2026-10-25T02:30:00', 'Europe/Berlin', utcMs + 500)).toBe(utcMs);
    }
    expect(parseTimestamp('2026-03-29T03:30:00', 'Europe/Berlin')).toBe(Date.parse('2026-03-29T01:30Z'));
  });
});

describe('devices', () => {
  it('derives a stable id from a free-form name, and keeps the name as the label', () => {
    expect(decode('1', 'Gäste Bad/state')).toMatchObject([{ device: 'Gaste-Bad-20za0zwn', label: 'Gäste Bad' }]);
    expect(new Set(['客厅', '卧室', 'a b', 'a/b', 'a-b'].map(deviceId)).size).toBe(5);
  });

  it.each([
    ['operator', 'porch'],
    ['porch', 'porch'],
    ['radio', 'radio.porch'],
  ])('lets the account %s write porch as %s', (account, device) => {
    const inputs = (): Observation[] => [{ device: 'porch', input: 'test', values: { v: 1 } }];
    const message = { topic: 'x', payload: Buffer.of(), receivedMs: NOW_MS, account };
    expect(decodeMessage(message, { ...OPTIONS, inputs, trustedAccounts: ['operator'] })).toMatchObject([{ device }]);
  });
});
