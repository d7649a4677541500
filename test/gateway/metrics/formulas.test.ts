import { describe, expect, test } from 'vitest';
import { folder, gateway } from '../cluster/crdt/gateways.ts';
import { formulaNode } from './formula-site.ts';
import type { Message } from './site.ts';

const [MINUTE_MS, HOUR_MS] = [60_000, 3_600_000];
const AIR = { temperature: 25, humidity: 10 };

async function site() {
  const shared = await gateway('a', await folder());
  const node = formulaNode(shared);
  node.send('in', { ...AIR, battery: 90, relay: 'ON' });
  node.send('out', { temperature: 5 });
  return { ...node, shared };
}

describe('a formula', () => {
  test('has a present value and a unit, and adds its result to each reading', async () => {
    const { add, send, counts, device } = await site();
    expect(await add('in', 'dew', 'round(dew_point(temperature, humidity), 2)')).toMatchObject({
      value: -8.77,
      settings: { unit: '°C' },
    });
    expect(await add('in', 'vpd', 'vpd(temperature, humidity)')).toMatchObject({
      value: 2.844,
      settings: { unit: 'kPa' },
    });
    // The later readings take the cached plan.
    for (const _ of [1, 2, 3]) expect(send('in', AIR)).toEqual({ ...AIR, dew: -8.77, vpd: 2.844 });
    expect(send('in', { ...AIR, humidity: 0 })).toEqual({ ...AIR, humidity: 0, unavailable_text: 'dew vpd' });
    expect(device('in')?.metrics).toMatchObject({ dew: null, vpd: null });
    expect(counts).toMatchObject({ stored: 6, rejected: 0 });
    expect((await add('in', 'dew', 'humidity + 1')).settings.unit).toBeUndefined();
  });

  test("sees an event only in the event's own reading", async () => {
    const { add, set, send } = await site();
    const both = { temperature: 20, dose: 5, door: 'forced' };
    send('in', both);
    for (const metric of ['dose', 'door']) await set('in', { metric, kind: 'event' });
    await add('in', 'sum', 'temperature + dose');
    await add('in', 'bonus', 'temperature + (door == "forced")');
    expect(send('in', both)).toMatchObject({ sum: 25, bonus: 21 });
    expect(send('in', { temperature: 20 })).toEqual({ temperature: 20, bonus: 20, unavailable_text: 'sum' });
  });

  test('reads calibrated inputs, is calibrated and limited, and feeds other formulas', async () => {
    const { add, set, send } = await site();
    await set('in', { metric: 'temperature', offset: -0.7, min: -50 });
    await add('in', 'z', 'temperature * 2');
    expect(await add('in', 'a', 'z + relay + (relay == "on")')).toMatchObject({ value: 50.6 });
    await set('in', { metric: 'z', offset: 1, max: 60 });
    expect(send('in', { temperature: 20.8 })).toEqual({
      temperature: 20.1,
      'temperature~raw': 20.8,
      z: 41.2,
      'z~raw': 40.2,
      a: 43.2,
    });
    expect(send('in', { temperature: 40.7 })).toEqual({
      temperature: 40,
      'temperature~raw': 40.7,
      'z~raw': 80,
      unavailable_text: 'z a',
    });
    expect(send('in', { temperature: -127 })).toEqual({ 'temperature~raw': -127, unavailable_text: 'temperature z a' });
  });

  test('takes inputs from earlier messages, until they are stale', async () => {
    const { add, send, view } = await site();
    await add('in', 'sum', 'temperature + humidity');
    expect(send('in', { temperature: 20 })).toEqual({ temperature: 20, sum: 30 });
    for (let at = 0; at < 9; at++) expect(send('in', { humidity: 50 })).toEqual({ humidity: 50, sum: 70 });
    expect(send('in', { battery: 80 })).toEqual({ battery: 80 });
    expect(send('in', { temperature: 21 }, 120_000)).toEqual({ temperature: 21, sum: 71 });
    expect(send('in', { battery: 80 }, MINUTE_MS)).toEqual({ battery: 80, unavailable_text: 'sum' });
    expect(send('in', { temperature: 22 })).toEqual({ temperature: 22, unavailable_text: 'sum' });
    expect(view('in', 'sum').problem).toMatch(/^humidity@in is 3 ?m.* old$/);
    expect(send('in', { humidity: 40 })).toEqual({ humidity: 40, sum: 62 });
    expect(send('in', { humidity: null })).toEqual({ unavailable_text: 'humidity sum' });
    expect(send('in', { temperature: 22 })).toEqual({ temperature: 22, unavailable_text: 'sum' });
  });

  test('waits 3.5 intervals for an hourly input, or as long as it is told', async () => {
    const { add, send } = await site();
    await add('in', 'gain', 'temperature - temperature@out');
    await add('in', 'strict', 'temperature - temperature@out', { maxAgeMs: 10 * MINUTE_MS });
    expect(send('in', AIR, 59 * MINUTE_MS)).toEqual({ ...AIR, gain: 20, unavailable_text: 'strict' });
    expect(send('out', { temperature: 6 }, MINUTE_MS)).toEqual({ temperature: 6 });
    expect(send('in', AIR)).toEqual({ ...AIR, gain: 19, strict: 19 });
    expect(send('in', AIR, 3.4 * HOUR_MS)).toMatchObject({ gain: 19 });
    expect(send('in', AIR, 0.2 * HOUR_MS)).toEqual({ ...AIR, unavailable_text: 'gain strict' });
  });

  test.each(['backfill', 'state'])('keeps old readings on the %s topic apart from present values', async (kind) => {
    const { add, send, time } = await site();
    await add('in', 'gain', 'temperature - temperature@out');
    await add('in', 'sum', 'temperature + humidity');
    send('out', { temperature: 6 });
    send('in', AIR);
    const old = (values: object): object => {
      const reading = { ts: time.nowMs - MINUTE_MS, ...values };
      return kind === 'state' ? reading : Object.entries(values).map(([n, v]) => ({ n, v, t: reading.ts / 1_000 }));
    };
    expect(send('in', old({ temperature: 1, humidity: 2 }), 1, kind)).toEqual({
      temperature: 1,
      humidity: 2,
      sum: 3,
      unavailable_text: 'gain',
    });
    expect(send('in', old({ temperature: 1 }), 1, kind)).toEqual({ temperature: 1, unavailable_text: 'gain sum' });
    expect(send('out', old({ temperature: -30 }), 1, kind)).toEqual({ temperature: -30 });
    expect(send('in', { temperature: 20 })).toEqual({ temperature: 20, gain: 14, sum: 30 });
  });

  test('reads inputs that another gateway ingests, or that came before a restart', async () => {
    const { add, send, shared, time } = await site();
    await add('in', 'gain', 'temperature - temperature@out');
    const other = formulaNode(shared, time);
    send('out', { temperature: 6 });
    expect(other.send('in', AIR)).toMatchObject({ gain: 19 });
    for (let at = 0; at < 3; at++) other.send('out', { temperature: 7 });
    expect(send('in', AIR)).toMatchObject({ gain: 18 });
    expect(formulaNode(shared, time).send('in', AIR, 5 * MINUTE_MS)).toEqual({ ...AIR, unavailable_text: 'gain' });
  });

  test('gives the same points in a replay, or none where the input came before the replay began', async () => {
    const { add, remove, decode, state, shared, time } = await site();
    await add('in', 'gain', 'temperature - temperature@out');
    await add('in', 'sum', 'temperature + humidity');
    const messages = Array.from({ length: 9 }, (_, at): Message => {
      const [name, values] = at % 2 ? ['out', { temperature: at }] : ['in', { temperature: 3 * at, humidity: 1 }];
      time.nowMs += 10_000;
      return [JSON.stringify(values), time.nowMs, `mesh/v1/home/${name}/state`];
    });
    const { fields } = decode(...messages);
    for (const name of ['in', 'out']) state.samples.save(`home/${name}`);
    await remove('in', 'sum');
    const [first, ...rest] = formulaNode(shared, time).decode(...messages).fields;
    expect(fields.at(-1)).toEqual({ temperature: 24, humidity: 1, gain: 17, sum: 25 });
    expect(rest).toEqual(fields.slice(1));
    expect(first).toEqual({ temperature: 0, humidity: 1, sum: 1, unavailable_text: 'gain' });
  });

  test('stops for good when the device reports its name, also in another message', async () => {
    const { add, remove, send, view, device, shared, time } = await site();
    await add('in', 'sum', 'temperature + humidity');
    await add('in', 'twice', '2 * sum');
    expect(send('in', { sum: 1 })).toEqual({ sum: 1, twice: 2 });
    expect(send('in', AIR)).toEqual(AIR);
    expect(formulaNode(shared, time).send('in', AIR)).toEqual(AIR);
    expect(view('in', 'sum').problem).toMatch(/reports this name itself/);
    await remove('in', 'sum');
    expect(device('in')?.metrics['sum']).toBe(1);
  });

  test('gives no value in a cycle that two gateways made at once', async () => {
    const { add, send, view, state } = await site();
    await add('in', 'a', 'temperature + 1');
    await add('out', 'b', 'temperature > 0 ? 1 : a@in');
    await state.settings.change([
      ['home/in', 'a', { formula: 'temperature + b@out' }],
      ['home/in', 'c', { formula: 'd' }],
      ['home/in', 'd', { formula: 'c' }],
      ['home/in', 'e', { formula: 'future(1)' }],
    ]);
    expect(send('out', { temperature: 5 })).toEqual({ temperature: 5, unavailable_text: 'b' });
    expect(send('in', AIR)).toEqual({ ...AIR, unavailable_text: 'a d c' });
    expect(view('in', 'a').problem).toMatch(/its own result/);
  });

  test('leaves no latest value when it is removed, on any gateway', async () => {
    const { add, remove, send, device, shared, time } = await site();
    await add('in', 'sum', 'temperature + humidity');
    const other = formulaNode(shared, time);
    for (const node of [{ send }, other]) node.send('in', AIR);
    await remove('in', 'sum');
    await other.tick(3_000);
    for (const node of [{ device }, other]) expect(node.device('in')?.metrics).not.toHaveProperty('sum');
    expect(send('in', AIR)).toEqual(AIR);
    expect(await add('in', 'sum', 'humidity')).toMatchObject({ value: 10 });
  });

  test('follows a renamed device', async () => {
    const { add, state } = await site();
    await add('in', 'gain', 'temperature - temperature@out');
    await add('out', 'twice', '2 * temperature@out');
    await state.settings.moveDevice('home', 'out', 'yard');
    const all = [...state.formulas.all()].map(({ output, setting }) => `${output.key} ${setting.formula}`);
    expect(all).toEqual(['home/in temperature - temperature@yard', 'home/yard 2 * temperature@yard']);
  });

  test.each([
    ['in', 'temperature@outt', /waits until outt has reported. Did you mean out\?/],
    ['inn', 'temperature', /waits until inn has reported. Did you mean in\?/],
    ['in', 'temperature@out-5', /spaces around a minus/],
  ])('of %s that reads %s waits, with a warning', async (name, formula, warning) => {
    const { add } = await site();
    const added = await add(name, 'x', formula);
    expect(added).toMatchObject({ value: null, isWaiting: true });
    expect(added.warnings.join(' ')).toMatch(warning);
  });

  test('is refused with the cause', async () => {
    const { add, remove } = await site();
    await add('in', 'a', 'temperature');
    await add('out', 'b', 'a@in');
    const refusals: [device: string, metric: string, formula: string, reason: RegExp][] = [
      ['in', 'x', 'temprature + 1', /Did you mean temperature\?/],
      ['inn', 'x', '1', /must read other devices/],
      ['in', 'x', '1 +', /\^/],
      ['in', 'x', 'a > 1 ? "hot" : 0', /must give a number/],
      ['in', 'humidity', '1', /already reports humidity/],
      ['in', 'a', 'b@out', /a@in reads b@out reads a@in/],
      ['in', 'x', 'x@in + 1', /x@in reads x@in/],
      ['in', 'pressure', 'vpd(temperature, humidity)', /stored in hPa/],
      ...['time', 'seq', 'a_text', 'a~raw', '__proto__', 'a b'].map((name): [string, string, string, RegExp] => [
        'in',
        name,
        '1',
        /name starts with/,
      ]),
    ];
    for (const [name, metric, formula, reason] of refusals)
      await expect(add(name, metric, formula)).rejects.toThrow(reason);
    await expect(remove('in', 'a')).rejects.toThrow(/b@out/);
    await expect(remove('in', 'humidity')).rejects.toThrow(/has no formula/);
    for (const name of ['temperature_f', 'constructor', 'total'])
      expect(await add('in', name, 'temperature * 1.8 + 32')).toMatchObject({ value: 77 });
  });
});

test('a virtual device reports when an input does, and once when it loses one', async () => {
  const { add, send, tick, shared, time } = await site();
  for (const name of ['plug-1', 'plug-2']) send(name, { power: 100 });
  expect(await add('house', 'total', 'power@plug-1 + power@plug-2')).toMatchObject({
    value: 200,
    settings: { virtual: true },
  });
  expect(await add('house', 'kw', 'total / 1000')).toMatchObject({ value: 0.2 });
  expect(await formulaNode(shared, time, false).tick()).toEqual([]);
  expect(await tick()).toEqual([{ total: 200, kw: 0.2 }]);
  expect(await tick()).toEqual([]);
  send('plug-1', { power: 150 });
  send('plug-2', { power: 100 }, 1);
  expect(await tick()).toEqual([{ total: 250, kw: 0.25 }]);
  for (let at = 0; at < 9; at++) send('plug-2', { power: 100 });
  send('plug-1', { power: 150 }, 5 * MINUTE_MS);
  expect(await tick()).toEqual([{ unavailable_text: 'total kw' }]);
  send('plug-1', { power: 160 });
  expect(await tick()).toEqual([]);
  send('plug-2', { power: 0 });
  expect(await tick()).toEqual([{ total: 160, kw: 0.16 }]);
});

test("a real device that takes a virtual device's name stops the formulas whose names it reports", async () => {
  const { add, send, tick, view } = await site();
  await add('house', 'temperature', 'temperature@out');
  await add('house', 'twice', 'temperature@out * 2');
  expect(await tick()).toEqual([{ temperature: 5, twice: 10 }]);
  expect(send('house', { temperature: 21, battery: 80 })).toEqual({ temperature: 21, battery: 80 });
  send('out', { temperature: 6 });
  expect(await tick()).toEqual([{ twice: 12 }]);
  expect(view('house', 'temperature')).toMatchObject({ value: 21, problem: 'the device now reports this name itself' });
});

test('a virtual device publishes a new formula only once it applies', async () => {
  const { add, tick, state } = await site();
  await add('house', 'a', 'temperature@out');
  await add('house', 'b', 'a + 1');
  await state.settings.change([['home/house', 'b', { formula: 'temperature@out * 5', virtual: true }]]);
  expect(await tick(0)).toEqual([]);
  expect(await tick()).toEqual([{ a: 5, b: 25 }]);
});
