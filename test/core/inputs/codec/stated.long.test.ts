import protobuf from 'protobufjs';
import { describe, expect, it } from 'vitest';
import { descriptorOf } from '../../../../core/inputs/index.ts';
import { decodeMessage, standardUnit, valuesOf } from '../../../../core/protocol/index.ts';
import { decoder, NOW_MS, summary } from '../support.ts';

const UPLINK = 'application/7/device/0102030405060708/event/up';
const LINK = { f_cnt: 0 };
const codecOf = (data: unknown): string => `function Decoder() { return ${JSON.stringify(data)}; }`;
const valuesIn = (updates: Parameters<typeof summary>[0]) => summary(updates)[0]?.[1];

/** Each way in which a codec's fields arrive, and the fields that it adds. */
const CODECS = {
  'a rule': [
    (data: unknown) =>
      decoder({ rules: [{ topic: 'a/{device}', format: 'codec', codec: codecOf(data) }] })('a/d', '\x01'),
    {},
  ],
  'a rule on an uplink': [
    (data: unknown) =>
      decoder({ rules: [{ topic: UPLINK, format: 'refine', codec: codecOf(data) }] })(UPLINK, {
        fPort: 1,
        data: 'AQ==',
      }),
    LINK,
  ],
  'the network server': [(object: unknown) => decoder()(UPLINK, { fPort: 1, data: 'AQ==', object }), LINK],
} as const;

const INLET = { id: 'inlet', temperature: 4 };
const OUTLET = { id: 'outlet', temperature: 61 };

it.each([
  ['m⋅s⁻¹', 'm/s'],
  ['km h-1', 'km/h'],
  ['µg⋅m⁻³', 'ug/m3'],
  ['L·min⁻¹', 'L/min'],
  ['min⁻¹', '1/min'],
  ['kWhs', 'kWh'],
  ['M⋅W', 'M⋅W'],
  ['MW⋅h', 'MWh'],
  ['oC', '°C'],
  ['oF', '°F'],
  ['of', 'of'],
  ['mWh', 'mWh'],
])('reads the unit %s as %s', (text, unit) => expect(standardUnit(text)).toBe(unit));

describe.each(Object.entries(CODECS))('the codec of %s', (_, [decode, added]) => {
  it('states a unit and a label with each value', () => {
    const updates = decode({
      wind_speed: { value: 2, unit: 'm⋅s⁻¹', displayName: 'Wind at the mast' },
      wind_gust: { value: 36, unit: 'km⋅h⁻¹', displayName: 'Gust' },
      albedo: { value: 0.3, displayName: 'Albedo' },
    });
    expect(valuesIn(updates)).toEqual({ wind_speed: 2, wind_gust: 10, albedo: 0.3, ...added });
    expect(updates[0]?.reading?.labels).toMatchObject({ wind_speed: 'Wind at the mast' });
  });

  it('fails with only an error text, but may report an error beside its values', () => {
    for (const data of [
      { error: 'wrong version' },
      { Error: 'wrong version' },
      { errors: ['wrong version'] },
      { error: 'wrong version', valid: false },
    ])
      expect(() => decode(data)).toThrow(/reports: wrong version/);
    expect(valuesIn(decode({ error: 'fan', level: 2 }))).toEqual({ error: 'fan', level: 2, ...added });
  });

  it('names the entries of a list by their ids', () =>
    expect(valuesIn(decode({ probes: [OUTLET] }))).toEqual({ 'probes.outlet.temperature': 61, ...added }));

  it.each(['mac', 'addr'])('names the entries of a list by their %s', (key) =>
    expect(valuesIn(decode({ probes: [{ [key]: 'A4C138AABB02', temperature: 61 }] }))).toEqual({
      'probes.A4C138AABB02.temperature': 61,
      ...added,
    }),
  );
});

it('continues the fields that a device has under an unusual unit or with their descriptions', () => {
  const stored = ['wind_speed (m⋅s⁻¹)', 'albedo.value'];
  const store = {
    get: () => undefined,
    set: () => {},
    changedMs: (_, field) => (stored.includes(field) ? 1 : undefined),
  };
  const object = { wind_speed: { value: 2, unit: 'm⋅s⁻¹' }, albedo: { value: 0.3, displayName: 'Albedo' } };
  expect(valuesIn(decoder({}, store as never)(UPLINK, { fPort: 1, object }))).toMatchObject({
    wind_speed: 2,
    'wind_speed (m⋅s⁻¹)': 2,
    'albedo.value': 0.3,
  });
});

describe('a list whose entries have an id', () => {
  const onOwnTopic = (json: object, fields: string[] = []) => {
    const message = { topic: 'mesh/v1/home/d/state', payload: Buffer.from(JSON.stringify(json)), account: '' };
    const options = { site: 'home', timeZone: 'UTC', fieldsOf: () => fields };
    return valuesOf(decodeMessage({ ...message, receivedMs: NOW_MS }, options)[0]!.reading!);
  };
  const byRule = (payload: unknown, rule = {}) =>
    valuesIn(decoder({ rules: [{ topic: 'a/{device}', format: 'json', ...rule }] })('a/d', payload));
  const proto =
    'syntax = "proto3"; message P { string id = 1; float temperature = 2; } message R { repeated P probes = 1; }';
  const asProtobuf = (json: object) =>
    byRule(protobuf.parse(proto).root.lookupType('R').encode(json).finish(), { format: 'protobuf', proto });

  it.each([onOwnTopic, byRule, asProtobuf])('keeps a field for each, whichever is absent (%#)', (decode) => {
    expect(decode({ probes: [INLET, OUTLET] })).toEqual({
      'probes.inlet.temperature': 4,
      'probes.outlet.temperature': 61,
    });
    expect(decode({ probes: [OUTLET] })).toEqual({ 'probes.outlet.temperature': 61 });
  });

  it('tells a numeric id from a position, and leaves events by position', () =>
    expect(onOwnTopic({ ports: [{ channel: 0, level: 7 }], events: [{ id: 981, code: 3 }] })).toEqual({
      'ports.channel0.level': 7,
      'events.0.id': 981,
      'events.0.code': 3,
    }));

  it('gives numbered records no fields of their own, unless they share a time', () => {
    const timed = (...times: number[]) =>
      byRule({ last: times.map((ms, at) => ({ id: 981 + at, ts: NOW_MS - ms, level: 7 })) });
    expect(Object.keys(timed(1_000, 0)).join()).not.toContain('id981');
    expect(timed(0, 0)).toMatchObject({ 'last.id981.level': 7, 'last.id982.level': 7 });
  });

  it('continues the positions that a device has, or that its rule names', () => {
    const both = { 'probes.inlet.temperature': 4, 'probes.0.id': 'inlet' };
    expect(onOwnTopic({ probes: [INLET] }, ['probes.0.temperature'])).toEqual({ ...both, 'probes.0.temperature': 4 });
    expect(byRule({ probes: [INLET] }, { rename: { 'probes.0.temperature': 'first' } })).toEqual({ ...both, first: 4 });
  });
});

it('loads a .proto file that defines custom options', () => {
  const proto = `syntax = "proto3";
    package farm;
    import "google/protobuf/descriptor.proto";
    message Range { float max = 1; }
    extend google.protobuf.FieldOptions { string unit = 50000; Range range = 50001; }
    message Report {
      extend google.protobuf.MessageOptions { bool internal = 50002; }
      uint32 level = 1 [(unit) = "cm", (range).max = 9];
    }`;
  const decode = decoder({ rules: [{ topic: 'a/{device}', format: 'protobuf', proto }] });
  expect(valuesIn(decode('a/d', Uint8Array.of(8, 5)))).toEqual({ level: 5 });
});

it('has ChirpStack publish at QoS 1', () =>
  expect(descriptorOf('chirpstack').settings({ address: 'a:1', username: 'u', password: 'p' } as never)).toContain(
    'qos = 1',
  ));
