import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { volatileStore } from '../../../core/inputs/declarations.ts';
import { sweep } from '../../support/tier.ts';
import { decoder, NOW_MS, summary } from './support.ts';

const ieee = (nth: number): string => `0x${nth.toString(16).padStart(16, '0')}`;

/** Each message goes to a new decoder, as after a failover, and is decoded twice, as after a crash. */
function bridge(config: Parameters<typeof decoder>[0] = {}) {
  const store = volatileStore();
  let receivedMs = NOW_MS;
  const send = (topic: string, payload: unknown, account = '') => {
    const message = { receivedMs: ++receivedMs, account };
    const [first = [], again = []] = [1, 2].map(() => decoder(config, store)(topic, payload, message));
    expect(summary(again)).toEqual(summary(first));
    return first;
  };
  /** The number 0 omits the address, which leaves the state that release 0.5.0 kept. */
  const list = (devices: Record<string, number>, model = 'T1') =>
    send(
      'zigbee2mqtt/bridge/devices',
      Object.entries(devices).map(([name, nth]) => ({
        friendly_name: name,
        ieee_address: nth && ieee(nth),
        definition: { model },
      })),
    );
  const report = (name: string, nth?: number) =>
    send(`zigbee2mqtt/${name}`, { temperature: 4, device: nth && { ieeeAddr: ieee(nth) } })[0];
  const info = (names: Record<string, number>, groups = {}) => {
    const devices = Object.fromEntries(
      Object.entries(names).map(([name, nth]) => [ieee(nth), { friendly_name: name }]),
    );
    return send('zigbee2mqtt/bridge/info', { config: { devices, groups } });
  };
  return { store, send, list, info, report };
}

describe('a zigbee2mqtt device', () => {
  test('keeps its stored name, and its label follows, there and back', () => {
    const { send, list, report } = bridge();
    list({ freezer: 1 });
    report('freezer');
    expect(list({ 'a/b': 1 })).toMatchObject([{ device: 'freezer', meta: { name: 'a/b' } }]);
    expect(summary(send('zigbee2mqtt/a/b/availability', 'offline'))).toEqual([['freezer', 'offline']]);
    expect(send('zigbee2mqtt/a/b/state', 'ON')).toMatchObject([
      { device: 'freezer', address: 'zigbee2mqtt/freezer', route: { to: `zigbee2mqtt/${ieee(1)}` } },
    ]);
    expect(list({ freezer: 1 })).toMatchObject([{ device: 'freezer', meta: { name: 'freezer' } }]);
  });

  test('is decoded as of the receive time, and within its account', () => {
    const { store, send, list } = bridge();
    list({ a: 1, b: 2 });
    list({ a: 2, b: 1 });
    const replayed = [1, 2].map((ms) => decoder({}, store)('zigbee2mqtt/a', { x: 1 }, { receivedMs: NOW_MS + ms }));
    expect(replayed.map(([update]) => update?.device)).toEqual(['a', 'b']);
    expect(send('zigbee2mqtt/c', { x: 1, device: { ieeeAddr: ieee(1) } }, 'other')[0]?.device).toBe('c');
  });

  test('takes the name that it gets before its first report', () => {
    const { send, list, report } = bridge();
    list({ [ieee(1)]: 1 });
    for (const name of [ieee(1), 'door']) expect(send(`zigbee2mqtt/${name}/availability`, 'online')).toEqual([]);
    list({ door: 1 });
    expect(report('door')).toMatchObject({ device: 'door', availability: 'online' });
  });

  test('is offline while it is removed, and shares its name with no successor', () => {
    const { list, report } = bridge();
    list({ freezer: 1 });
    for (const name of ['freezer', 'group']) report(name);
    expect(summary(list({}))).toEqual([['freezer', 'offline']]);
    expect(report('freezer')).toMatchObject({ device: 'freezer-other', route: { to: 'zigbee2mqtt/freezer' } });
    list({ freezer: 2, back: 1 });
    expect(report('freezer')).toMatchObject({ device: ieee(2), meta: { name: 'freezer' } });
    expect(report('back')).toMatchObject({ device: 'freezer', availability: 'online' });
  });

  test('returns to its name with the next list, if a rename was missed', () => {
    const { list, report } = bridge();
    list({ old: 1 });
    expect(report('new')?.device).toBe('new');
    expect(summary(list({ new: 1 }))).toEqual([['new', 'offline']]);
    expect(report('new')?.device).toBe('old');
  });

  test.each([
    [{ b: 2, c: 1 }, 'T1', 'a'],
    [{ b: 2, c: 1 }, 'T2', 'c'],
    [{ c: 1, d: 2 }, 'T1', 'c'],
    [{ b: 2, c: 1, d: 3 }, 'T1', 'c'],
  ])('is followed in the first list after an upgrade only if that is unambiguous: %j, %s', (devices, model, stored) => {
    const { list, report } = bridge();
    list({ a: 0, b: 0 });
    for (const name of 'ab') report(name);
    list(devices, model);
    expect(report('c')?.device).toBe(stored);
  });

  test("is followed by the bridge's settings, which leave its definition alone", () => {
    const { send, list, info, report } = bridge();
    list({ a: 0, b: 0, c: 0 });
    for (const name of 'abc') report(name);
    info({ a: 1, b: 2, d: 3 }, { 1: { friendly_name: 'all' } });
    expect(report('d')?.device).toBe('c');
    expect(send('zigbee2mqtt/bridge/info', { version: '2' })).toEqual([]);
    expect(info({ b: 1, a: 2 }, { 1: { friendly_name: 'both' } })).toMatchObject([
      { device: 'c', availability: 'offline' },
      { device: 'a', meta: { name: 'b' } },
      { device: 'b', meta: { name: 'a' } },
      { device: 'all', meta: { name: 'both' } },
    ]);
    expect(report('b', 1)).toMatchObject({ device: 'a', meta: { model: 'T1' } });
  });

  test('returns after an empty list, and after being paired again', () => {
    const { list, report } = bridge();
    list({ freezer: 1 });
    report('freezer');
    list({});
    for (const name of [ieee(1), 'freezer']) {
      list({ [name]: 1 });
      expect(report(name)?.device).toBe('freezer');
    }
  });

  test('is followed in a long list', () => {
    const { list, report } = bridge();
    const length = sweep(250, 4_096);
    for (const prefix of 'ab') list(Object.fromEntries(Array.from({ length }, (_, at) => [prefix + at, at + 1])));
    expect(report(`b${length - 1}`)?.device).toBe(`a${length - 1}`);
  });

  test('keeps its refine rule after a swap', () => {
    const { list, report } = bridge({
      rules: [{ topic: 'zigbee2mqtt/a', format: 'refine', scale: { temperature: 2 } }],
    });
    const values = () => ['a', 'b'].map((name) => report(name)?.reading?.metrics['temperature']);
    list({ a: 1, b: 2 });
    expect(values()).toEqual([8, 4]);
    list({ a: 2, b: 1 });
    expect(values()).toEqual([4, 8]);
  });

  test('has one stored name of its own through any renames, swaps, removals and lost lists', async () => {
    const step = fc.tuple(
      fc.integer({ min: 1, max: 4 }),
      fc.constantFrom('a', 'b', 'c', 'd/e', undefined),
      fc.boolean(),
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 16, size: 'max' }), (steps) => {
        const { list, report } = bridge();
        const [names, stored] = [new Map<number, string | undefined>(), new Map<number, string | undefined>()];
        for (const [nth, name, isListLost] of steps) {
          for (const [other, held] of names) if (name && held === name) names.set(other, names.get(nth));
          const paired = [...names.set(nth, name)].flatMap(([each, held]) => (held ? [[held, each] as const] : []));
          if (!isListLost) list(Object.fromEntries(paired));
          for (const [held, each] of paired) {
            const { device, meta, label, route } = report(held, isListLost ? each : undefined) ?? {};
            expect([device, meta?.name ?? label ?? device, route?.to]).toEqual([
              stored.get(each) ?? device,
              held,
              `zigbee2mqtt/${ieee(each)}`,
            ]);
            stored.set(each, device);
          }
          expect(new Set(stored.values()).size).toBe(stored.size);
        }
      }),
      { numRuns: 40 },
    );
  });
});

test('a device behind a Tasmota bridge keeps its stored name when its name or its short address changes', () => {
  const { send } = bridge();
  const report = (Device: string, Name: string) =>
    send('tele/zb/SENSOR', { ZbReceived: { [Device]: { Device, Name, Power: 1 } } })[0];
  report('0x0001', 'heater');
  const heater = { device: 'zb.heater', address: 'cmnd/zb/#heater', meta: { name: 'mat' } };
  for (const address of ['0x0001', '0x0002'])
    expect(report(address, 'mat')).toMatchObject({ ...heater, route: { to: `cmnd/zb/#${address}` } });
  expect(report('0x0003', 'heater')?.device).toBe('zb.0x0003');
});

test('a zigbee2mqtt group keeps its stored name, but a new group with its number does not get it', () => {
  const { send, list, report } = bridge();
  const groups = (...names: string[]) =>
    send(
      'zigbee2mqtt/bridge/groups',
      names.map((name) => ({ id: 1, friendly_name: name })),
    );
  groups('heaters');
  expect(groups('mats')).toMatchObject([{ device: 'heaters', route: { to: 'zigbee2mqtt/mats' } }]);
  list({ a: 1 });
  expect(report('mats')?.device).toBe('heaters');
  groups();
  groups('lamps');
  expect(report('lamps')?.device).toBe('lamps');
});

test('a discovered entity keeps its field when its node is renamed', () => {
  const { send } = bridge();
  for (const name of ['Freezer', 'Chest']) {
    const topic = `homeassistant/sensor/${name}/temperature_air/config`;
    const ids = { unique_id: 'zwave_5-49-0', device: { identifiers: ['zwave_node5'], name } };
    send(
      topic,
      { state_topic: `zwave/${name}/air`, device_class: 'temperature', unit_of_measurement: '°C', ...ids },
      'z',
    );
    const updates = send(`zwave/${name}/air`, 4, 'z');
    expect([summary(updates), updates[0]?.meta?.name]).toEqual([[['zwave_node5', { temperature: 4 }]], name]);
    send(topic, '', 'z');
  }
});

test('two nodes of a discovered device keep their own fields, although they share a unique id', () => {
  const { send } = bridge();
  const ids = { unique_id: 'ESPsensorlevel', device: { identifiers: ['farm'], name: 'Farm' } };
  const nodes = ['north', 'south'];
  for (const node of nodes)
    send(`homeassistant/sensor/${node}/level/config`, { state_topic: `${node}/x`, ...ids }, 'z');
  const fields = nodes.flatMap((node) => Object.keys(send(`${node}/x`, 4, 'z')[0]?.reading?.metrics ?? {}));
  expect(fields).toEqual(['level', 'south.level']);
});
