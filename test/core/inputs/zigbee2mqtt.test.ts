import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { volatileStore } from '../../../core/inputs/declarations.ts';
import { createInputRouter, inputsSchema } from '../../../core/inputs/index.ts';
import { valuesOf } from '../../../core/protocol/index.ts';
import { decoder, NOW_MS, summary } from './support.ts';

const KILOPASCAL = { type: 'numeric', property: 'pressure', unit: 'kPa' };
const listed = (name: string, ...exposes: object[]) => ({
  friendly_name: name,
  definition: { vendor: 'Acme', model: 'P1', exposes },
});

describe('bridge/devices', () => {
  test('has the shard key of its own hub, under any base topic', () => {
    const config = { aliases: { 'barn/z': 'zigbee2mqtt' } };
    const routeOf = createInputRouter(inputsSchema.parse(config));
    for (const base of ['zigbee2mqtt', 'barn/z'])
      for (const path of ['bridge/devices', 'bridge/state', 'a']) expect(routeOf(`${base}/${path}`)?.key).toBe(base);
    const decode = decoder(config);
    decode('barn/z/bridge/devices', [listed('a', KILOPASCAL)]);
    expect(summary(decode('barn/z/a', { pressure: 99 }))).toEqual([['a', { pressure: 990 }]]);
    expect(summary(decode('zigbee2mqtt/a', { pressure: 990 }))).toEqual([['a', { pressure: 990 }]]);
  });

  test('may have megabytes, and describes only devices that publish', () => {
    const decode = decoder();
    const list = Array.from({ length: 300 }, (_, at) => ({ ...listed(`d${at}`, KILOPASCAL), icon: 'x'.repeat(5_000) }));
    expect(decode('zigbee2mqtt/bridge/devices', list)).toEqual([]);
    const [update] = decode('zigbee2mqtt/d299', { pressure: 99 });
    expect(update).toMatchObject({
      meta: { manufacturer: 'Acme', model: 'P1' },
      reading: { metrics: { pressure: 990 } },
    });
  });

  test('gives the maker of a rebranded device beside its brand', () => {
    const decode = decoder();
    decode('zigbee2mqtt/bridge/devices', [{ ...listed('a'), manufacturer: '_TZ3000_ksw8qtmt', model_id: 'TS011F' }]);
    const [update] = decode('zigbee2mqtt/a', { state: 'ON' });
    expect(update?.meta).toEqual({ manufacturer: 'Acme', model: 'P1', zigbeeModel: '_TZ3000_ksw8qtmt/TS011F' });
  });

  test('follows a rename, and gives roles and the units of endpoints', () => {
    const decode = decoder();
    decode('zigbee2mqtt/bridge/devices', [listed('old', KILOPASCAL)]);
    decode('zigbee2mqtt/old', { pressure: 99 });
    const phase = { type: 'numeric', property: 'power_l1', unit: 'W' };
    const setting = { type: 'numeric', property: 'delay', category: 'config' };
    decode('zigbee2mqtt/bridge/devices', [listed('new', KILOPASCAL, phase, setting)]);
    expect(decode('zigbee2mqtt/new', { pressure: 99, power_l1: 5, delay: 1 })[0]?.reading).toMatchObject({
      metrics: { pressure: 990, power_l1: 5 },
      units: { power_l1: 'W' },
      roles: { delay: 'diagnostic' },
    });
    expect(summary(decode('zigbee2mqtt/bridge/state', 'offline'))).toEqual([['new', 'offline']]);
    expect(summary(decode('zigbee2mqtt/old', { pressure: 990 }))).toEqual([['old', { pressure: 990 }]]);
  });

  test('rejects only the entry that the store cannot hold', () => {
    const store = volatileStore();
    const set = (scope: string, name: string, value: unknown): void => {
      if (scope.endsWith('huge')) throw new RangeError('too large');
      store.set(scope, name, value);
    };
    const decode = decoder({}, { ...store, set });
    const updates = decode('zigbee2mqtt/bridge/devices', [listed('huge', KILOPASCAL), listed('a', KILOPASCAL)]);
    expect(updates).toMatchObject([{ device: 'huge', error: { message: expect.stringContaining('too large') } }]);
    expect(summary(decode('zigbee2mqtt/a', { pressure: 99 }))).toEqual([['a', { pressure: 990 }]]);
  });

  test('takes any exposes, and rejects what is not a list', async () => {
    const keys = fc.constantFrom('type', 'property', 'unit', 'features', 'values', 'value_on', 'access', '__proto__');
    const values = fc.oneof(fc.jsonValue({ maxDepth: 2 }), fc.constantFrom('enum', 'numeric', 'a', '__proto__'));
    await fc.assert(
      fc.property(fc.array(fc.dictionary(keys, values)), (exposes) => {
        const decode = decoder();
        decode('zigbee2mqtt/bridge/devices', [listed('a', ...exposes), null]);
        expect(summary(decode('zigbee2mqtt/a', { constructor: 1 }))).toEqual([['a', { constructor: 1 }]]);
      }),
      { seed: 1 },
    );
    for (const text of ['{}', '[']) expect(() => decoder()('zigbee2mqtt/bridge/devices', text)).toThrow(LatticeError);
  });
});

test('devices are offline with their hub, and those that were online return with it', () => {
  const decode = decoder();
  const hub = (state: string) => summary(decode('zigbee2mqtt/bridge/state', { state }));
  decode('zigbee2mqtt/lamp', { state: 'ON' });
  decode('zigbee2mqtt/dead/availability', 'offline');
  expect(['online', 'offline', 'online'].map(hub)).toEqual([[], [['lamp', 'offline']], [['lamp', 'online']]]);
});

describe('last_seen', () => {
  /** Returns a decoder that gives each reading's `timing`, its timestamp in seconds from NOW_MS, and its values. */
  function hub() {
    const decode = decoder();
    return (atS: number, state: object) =>
      decode('zigbee2mqtt/a', state, { receivedMs: NOW_MS + atS * 1_000 }).map(({ reading }) => [
        reading?.timing,
        reading?.tsMs && (reading.tsMs - NOW_MS) / 1_000,
        valuesOf(reading!),
      ]);
  }
  const LIVE = [undefined, undefined];

  test.each([NOW_MS, '2026-01-01T00:00:00.000Z', '2026-01-01T05:45:00+05:45'])(
    '%s dates a cached state once',
    (seen) => {
      const send = hub();
      const state = { temperature: 4, state: 'OFF', last_seen: seen };
      expect(send(600, state)).toEqual([['history', 0, { temperature: 4, state: false }]]);
      expect(send(700, state)).toEqual([]);
      expect(send(800, { ...state, state: 'ON' })).toEqual([['unheard', undefined, { state: true }]]);
      expect(send(900, { ...state, state: 'ON' })).toEqual([]);
    },
  );

  test('keeps two reports of one second, and of later repeats only what changed', () => {
    const send = hub();
    const state = { action: 'single', occupancy: true, last_seen: '2026-01-01T00:00:00+00:00' };
    for (const atS of [0.1, 0.9]) expect(send(atS, state)).toEqual([[...LIVE, { action: 'single', occupancy: true }]]);
    expect(send(3, state)).toEqual([]);
    expect(send(90, { ...state, occupancy: false })).toEqual([['unheard', undefined, { occupancy: false }]]);
  });

  test('gives a message that is read again the same result', () => {
    const send = hub();
    send(0, { state: 'OFF', last_seen: NOW_MS });
    for (const _ of [1, 2])
      expect(send(60, { state: 'ON', last_seen: NOW_MS })).toEqual([['unheard', undefined, { state: true }]]);
  });

  test("counts reports as live if the hub's clock is fast, unset or steadily slow", () => {
    const send = hub();
    expect(send(0, { a: 1, last_seen: NOW_MS + 3_600_000 })).toEqual([[...LIVE, { a: 1 }]]);
    expect(send(1, { a: 1, last_seen: 5_000 })).toEqual([[...LIVE, { a: 1 }]]);
    expect(send(200, { a: 2, last_seen: NOW_MS + 80_000 })).toEqual([['history', 80, { a: 2 }]]);
    expect(send(260, { a: 3, last_seen: NOW_MS + 140_000 })).toEqual([[undefined, 140, { a: 3 }]]);
  });

  test('keeps the reports of a slow hub live beside a debounced device and after a restart, until its clock is set', () => {
    const store = volatileStore();
    let decode = decoder({}, store);
    const timingOf = (device: string, atS: number, lagS: number) => {
      const receivedMs = NOW_MS + atS * 1_000;
      const state = { a: atS, last_seen: receivedMs - lagS * 1_000 };
      return decode(`zigbee2mqtt/${device}`, state, { receivedMs }).map(({ reading }) => reading?.timing ?? 'live');
    };
    const rounds = [0, 20, 40].map((atS) => [...timingOf('plug', atS, 120), ...timingOf('debounced', atS + 10, 135)]);
    expect(rounds.at(-1)).toEqual(['live', 'live']);
    decode = decoder({}, store);
    expect(timingOf('leak', 60, 120)).toEqual(['live']);
    expect(timingOf('dead', 61, 7_200)).toEqual(['history']);
    expect(timingOf('plug', 70, 0)).toEqual(['live']);
    expect(timingOf('cached', 71, 120)).toEqual(['history']);
  });
});
