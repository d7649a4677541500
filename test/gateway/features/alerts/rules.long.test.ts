import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { type AlertRuleChange, alertRuleChangeSchema } from '../../../../core/protocol/alerts/alert-rules.ts';
import type { MetricValue } from '../../../../core/protocol/index.ts';
import { decryptDestinations } from '../../../../gateway/features/notifications/channels/index.ts';
import { Site } from './site.ts';

const S = 1_000;
const FROST = 'any temperature < 2';
const [A, B] = ['DS18B20-1.temperature', 'DS18B20-2.temperature'];
let site: Site;

beforeEach(async () => {
  site = await Site.start();
});

afterEach(async () => {
  await site.stop();
  expect(site.errors).toEqual([]);
});

async function report(values: Record<string, MetricValue | null>, thenMs = 2 * S, device = 'barn'): Promise<void> {
  site.send(device, values);
  await site.pass(thenMs);
}

const edit = (change: AlertRuleChange): ReturnType<Site['service']['edit']> =>
  site.settle(site.service.edit('rule', alertRuleChangeSchema.parse(change), 'ada'));

describe('a quantity', () => {
  it('is worded with labels, the location and the unit', async () => {
    await site.label('barn', { label: 'Cold room', location: 'Barn' });
    await site.add({ when: FROST });
    for (const value of [-3, 2.2, 4]) await report({ 'air.temperature': value, cpu_temperature: -9 });
    expect(site.summaries).toEqual([
      'firing: Cold room (Barn): Air temperature is -3 °C, below 2 °C',
      'resolved: Cold room (Barn): Air temperature is back at 4 °C',
    ]);
    expect(site.sent[0]).toMatchObject({
      when: FROST,
      device: 'barn',
      devices: ['barn'],
      metric: 'air.temperature',
      unit: '°C',
      label: 'Cold room',
      location: 'Barn',
      value: -3,
    });
  });

  it('has an alert for each probe, also for a later one and after a failover', async () => {
    await report({ [A]: -3 });
    await site.add({ when: FROST });
    await report({ [B]: 9 });
    await site.kill('gateway-1');
    for (const values of [{ [B]: 8 }, { [B]: -1 }, { [A]: 5 }]) await report(values);
    expect(site.sent.map(({ state, metric }) => `${state} ${metric}`)).toEqual([
      `firing ${A}`,
      `firing ${B}`,
      `resolved ${A}`,
    ]);
    expect((await site.service.view()).active).toMatchObject([{ device: 'barn', metric: B }]);
  });

  it('follows a unit that is set later', async () => {
    await site.add({ when: FROST });
    await report({ probe: 30 });
    Object.assign(site.devices.get('barn')!, { units: { probe: '°F' } });
    await site.pass(15 * S);
    await report({ probe: 23 });
    expect(site.summaries).toEqual(['firing: barn: Probe is -5 °C, below 2 °C']);
  });

  it('is suggested to a rule that misses fields', async () => {
    await report({ temperature: 9, dew_point: 1 }, 0, 'hall');
    await report({ [A]: -3, [B]: 9 });
    expect((await site.add({ when: 'temperature < 2' })).warnings).toEqual([
      `The rule does not watch barn (${A}, ${B}). To watch every temperature, run: lattice alert edit rule --when '${FROST}'`,
    ]);
    await report({ [A]: -3, [B]: 9 });
    expect(site.sent).toEqual([]);
    expect((await edit({ when: FROST })).warnings).toEqual([]);
    await site.pass(2 * S);
    expect(site.states).toEqual(['firing']);
  });
});

describe('a combined condition', () => {
  it('works on separate messages, with a hysteresis for each comparison and across a failover', async () => {
    await site.add({ when: 'any temperature > 30 and humidity > 80' });
    for (const values of [{ [A]: 31 }, { humidity: 85 }, { humidity: 78.5 }, { [A]: 29.6 }, { [A]: 31 }])
      await report(values);
    await site.kill('gateway-1');
    await report({ [B]: 10 });
    expect(site.sent).toHaveLength(1);
    await report({ [A]: 29 });
    expect(site.summaries).toEqual([
      'firing: barn: DS18B20-1 temperature is 31 °C, above 30 °C; Relative humidity is 85 %, above 80 % (any temperature > 30 and humidity > 80)',
      'resolved: barn: no longer any temperature > 30 and humidity > 80',
    ]);
  });

  it.each([{}, { humidity: null }])('recovers although the other side of `or` is %j', async (other) => {
    await site.add({ when: 'temperature > 30 or any humidity > 80' });
    await report({ temperature: 20, ...('humidity' in other && { humidity: 50 }) });
    for (const temperature of [31, 20]) await report({ temperature, ...other });
    expect(site.states).toEqual(['firing', 'resolved']);
  });

  it("reacts to another device's metric, also after its rename", async () => {
    await site.add({ when: 'temperature > temperature@outside + 5', device: 'barn' });
    await report({ temperature: 20 });
    await report({ temperature: 10 }, 2 * S, 'outside');
    await site.moveDevice('outside', 'yard');
    await report({ temperature: 19 }, 2 * S, 'yard');
    expect(site.states).toEqual(['firing', 'resolved']);
    expect(site.sent[0]?.summary).toContain('Temperature is 20 °C, Temperature of outside is 10 °C');
  });
});

it('does not warn of an `or` whose metrics are on different devices', async () => {
  await report({ temperature: 5 });
  await report({ pressure: 990 }, 0, 'mast');
  expect((await site.add({ when: `${FROST} or any pressure < 900` })).warnings).toEqual([]);
});

describe('until', () => {
  it('ends the alert of each probe, also after a failover', async () => {
    await site.add({ when: 'any temperature > 30', until: 'any temperature < 27' });
    for (const value of [28, 31, 28]) await report({ [A]: value, [B]: 20 });
    await site.kill('gateway-1');
    for (const value of [27, 26]) await report({ [A]: value, [B]: 20 });
    expect(site.sent).toMatchObject([
      { state: 'firing', value: 31 },
      { state: 'resolved', value: 26 },
    ]);
  });

  it.each(['barn', 'tank'])('reads another metric, of %s, and fires while that is unknown', async (device) => {
    await site.add({
      when: 'temperature > 30',
      until: device === 'barn' ? 'level > 5' : 'level@old > 5',
      device: 'barn',
    });
    await site.moveDevice('old', 'tank');
    await report({ temperature: 31 });
    await report({ level: 1 }, 2 * S, device);
    await report({ temperature: 20 });
    expect(site.states).toEqual(['firing']);
    await report({ level: 6 }, 2 * S, device);
    expect(site.summaries[1]).toBe('resolved: barn: Temperature is back at 20 °C');
  });

  it('and the hysteresis replace each other in an edit', async () => {
    const until = 'temperature < 27';
    await site.add({ when: 'temperature > 30', hysteresis: 2 });
    expect(await edit({ until })).toMatchObject({ until, hysteresis: 0 });
    expect(await edit({ forMs: S })).toMatchObject({ until });
    await expect(edit({ when: 'temperature > 20' })).rejects.toThrow('both start and end');
    expect(await edit({ hysteresis: 1 })).toMatchObject({ until: undefined, hysteresis: 1 });
    await edit({ until });
    expect(await edit({ until: null })).toMatchObject({ until: undefined, hysteresis: 0.5 });
  });
});

it('warns of a stored hysteresis for unlike quantities, uses the defaults, and keeps the rule editable', async () => {
  await site.add({ when: 'temperature < 55 and power > 2000' });
  const { key, value } = (await site.group.get('lattice/alerts/v1/rules/rule'))!;
  await site.group.put(key, JSON.stringify({ ...JSON.parse(value), hysteresis: 300, hasDefaultHysteresis: undefined }));
  expect((await edit({ exclude: ['x'] })).warnings[0]).toContain('cannot serve temperature and power');
  for (const temperature of [50, 90]) await report({ temperature, power: 2_500 });
  expect(site.states).toEqual(['firing', 'resolved']);
});

it('notifies of each low battery, and says which ones a percentage misses', async () => {
  const healthy = { 'wh65.battery_low': 0, 'wh57.battery_level': 5, battery_low: false };
  await report(healthy);
  await report({ battery: 90 }, 0, 'door');
  expect((await site.add({ name: 'percent', when: 'any battery < 10' })).warnings).toEqual([
    expect.stringMatching(/does not watch barn, .* Use `battery low`/),
  ]);
  expect((await site.add({ when: 'battery low' })).warnings).toEqual([]);
  for (const low of [{}, { battery_low: true }, {}, { 'wh57.battery_level': 1 }]) await report({ ...healthy, ...low });
  for (const battery of [15, 24]) await report({ battery }, 2 * S, 'door');
  expect(site.summaries).toEqual([
    'firing: barn: the battery is low (Battery low is true)',
    'resolved: barn: the battery is no longer low (Battery low)',
    'firing: barn: the battery is low (Wh57 battery level is 1)',
    'firing: door: the battery is low (Battery is 15 %)',
  ]);
});

it.each<[string, string, number[], number[]]>([
  ['battery low', 'battery', [3.1, 3, 2.9, 2], [2]],
  ['any battery < 20', 'battery', [3.1, 3, 2.9], []],
  ['battery low', 'battery', [80, 3.5, 3, 100], [3.5, 100]],
  ['any battery < 20', 'battery', [80, 3.5, 100], [3.5, 100]],
  ['battery low', 'battery', [4.1, 4, 3.5, 3.3, 3, 3.5, 4.2], [3.3, 4.2]],
  ['battery low', 'batt', [80, 4, 3], [4]],
  ['battery low', 'vbat', [4_000, 3_300], [3_300]],
  ['battery low', 'battery_voltage', [3.65, 3.3], []],
])('%s on a %s of %j notifies at %j', async (when, field, values, notified) => {
  await site.add({ when });
  for (const value of values) await report({ [field]: value });
  expect(site.sent.map(({ value }) => value)).toEqual(notified);
});

it('notifies of a battery flag that is sent once, before its label is in the live state', async () => {
  await site.add({ when: 'battery low' });
  await report({ x1: true });
  site.devices.get('barn')!.labels = { x1: 'Battery low' };
  await site.pass(20 * S);
  expect(site.states).toEqual(['firing']);
});

describe('a missing metric', () => {
  const repeat = async (times: number, values: Parameters<typeof report>[0]): Promise<void> => {
    for (let at = 0; at < times; at++) await report(values, 5 * S);
  };

  it.each([
    [FROST, { [A]: 9 }, 'has stopped arriving, although the device still reports'],
    [
      `${B} < 2`,
      { [A]: 9, [B]: null },
      'is unavailable or out of range, although the device still reports; its probe may have failed',
    ],
  ])('of %s notifies on %j, and recovers', async (when, without, text) => {
    await site.add({ when });
    await repeat(3, { [A]: 9, [B]: 8 });
    await repeat(1, without);
    await repeat(6, { [A]: 9, [B]: 8 });
    expect(site.sent).toEqual([]);
    await repeat(44, without);
    await repeat(1, { [A]: 9, [B]: 8 });
    expect(site.summaries).toEqual([
      `firing: barn: DS18B20-2 temperature ${text}`,
      'resolved: barn: DS18B20-2 temperature is arriving again',
    ]);
    expect(site.sent[0]).toMatchObject({ device: 'barn', metric: B, isMissing: true });
  });

  it('is independent of the threshold, and an event is not missed', async () => {
    await site.add({ when: FROST });
    await site.add({ name: 'button', when: 'action == hold' });
    await repeat(1, { [A]: 9, [B]: -3, action: 'single' });
    await repeat(6, { [A]: 9, [B]: null, action: null });
    await repeat(1, { [A]: 0, [B]: null });
    expect(site.sent).toMatchObject([
      { metric: B, value: -3 },
      { metric: B, isMissing: true },
      { metric: A, value: 0 },
    ]);
  });

  it.each([
    ['its first reading', async () => {}],
    ['a failover', () => site.kill('gateway-1')],
  ])('notifies if it vanishes after %s', async (_, between) => {
    await site.add({ when: FROST });
    await repeat(1, { [A]: 9, [B]: 8 });
    await between();
    await minutes(215, () => site.send('barn', { [A]: 9 }));
    expect(site.sent).toMatchObject([{ state: 'firing', metric: B, isMissing: true }]);
  });

  /** Sends a status message each minute. */
  const minutes = async (count: number, each?: (at: number) => void): Promise<void> => {
    for (let at = 0; at < count; at++) {
      each?.(at);
      site.send('barn', { uptime: at }, { shard: 1 });
      site.clock.advance(59 * S);
      await site.pass(S);
    }
  };

  it.each([B, 'tank_level'])(
    'notifies of %s after a failover, but not of a state or a topic at another gateway',
    async (metric) => {
      await site.add({ when: `${FROST} or door == 1 or tank_level < 2` });
      await minutes(3, () => site.send('barn', { [metric]: 8, [A]: 8, door: 0 }));
      site.devices.get('barn')!.input = 'esphome';
      await site.kill('gateway-1');
      site.boot('gateway-1');
      await minutes(14, () => site.send('barn', { [A]: 8 }, { via: 'gateway-1' }));
      await site.pass(25 * S);
      expect(site.sent).toMatchObject([{ metric, isMissing: true }]);
    },
  );

  it("is not assumed when one of a device's topics moves to another gateway", async () => {
    await site.add({ when: FROST });
    await minutes(4, () => site.send('barn', { [A]: 8 }, { shard: 2 }));
    site.devices.get('barn')!.input = 'tasmota';
    site.service.engine.watcher.forget(new Set([2]));
    await minutes(14, () => site.send('barn', { [A]: 8 }, { shard: 2, via: 'gateway-2' }));
    expect(site.sent).toEqual([]);
  });

  it('is not assumed for a slow sensor after a failover', async () => {
    const halfHourly = (at: number): void => void (at % 30 === 29 && site.send('barn', { temperature: at }));
    await minutes(60, halfHourly);
    await site.add({ when: FROST });
    await site.kill('gateway-1');
    await minutes(60, halfHourly);
    expect(site.sent).toEqual([]);
  });

  it.each<[string, number[], number, string?]>([
    ['level', [80, 79, 78], 1],
    ['pressure', [990, 991, 992], 1, 'tasmota'],
    ['soil.moisture', [40, 39, 38], 1],
    ['power', [50, 60, 70], 1],
    ['power', [50, 60, 0], 0],
    ['power', [50, 60, 70], 0, 'shelly-gen2'],
    ['level', [80], 0],
    ['target_level', [1, 2, 3], 0],
    ['error_code', [1, 2, 3], 0],
  ])('%s that stops after %j notifies %i times', async (metric, values, count, input) => {
    await site.add({ when: `${metric} < -5` });
    await minutes(1);
    Object.assign(site.devices.get('barn')!, { input });
    await minutes(values.length, (at) => site.send('barn', { [metric]: values[at]! }));
    await minutes(count === 0 ? 15 : 5);
    expect(site.sent).toMatchObject(Array(count).fill({ metric, isMissing: true }));
  });

  it.each([
    ['three readings', 3, 4, ''],
    ['one reading', 1, 211, ''],
    ['a failover', 3, 4, 'failover'],
    ['three readings, while its other topics go to another gateway', 3, 4, 'gateway-2'],
  ])("notifies within its limit if a device's only sensor stops after %s", async (_, readings, minutes, via) => {
    const status = async (): Promise<void> => {
      site.send('barn', { uptime: 1, signal_strength: -60 }, { via });
      site.clock.advance(29 * S);
      await site.pass(S);
    };
    await site.add({ when: FROST });
    for (let at = 0; at < readings; at++) {
      site.send('barn', { temperature: 5 + at });
      if (via === 'gateway-2') site.devices.get('barn')!.input = 'tasmota';
      await status();
    }
    if (via === 'failover') await site.kill('gateway-1');
    for (let at = 0; at < 2 * minutes; at++) {
      if (at < 4) expect(site.sent).toEqual([]);
      await status();
    }
    await site.pass(5 * S);
    expect(site.sent).toMatchObject([{ state: 'firing', metric: 'temperature', isMissing: true }]);
    await report({ temperature: 5 });
    expect(site.states).toEqual(['firing', 'resolved']);
  });

  it('ends with its threshold alert once it is optional, and is watched again if it returns', async () => {
    await site.add({ when: FROST });
    await repeat(3, { [A]: 9, [B]: -3 });
    await repeat(44, { [A]: 9 });
    site.devices.get('barn')!.settings = { [B]: { optional: true } };
    await repeat(6, { [A]: 9 });
    expect(site.summaries.slice(2)).toEqual(
      Array(2).fill('resolved: barn: DS18B20-2 temperature is no longer watched'),
    );
    await repeat(1, { [A]: 9, [B]: -4 });
    expect(site.sent.slice(4)).toMatchObject([{ state: 'firing', value: -4 }]);
  });

  it.each([
    ['is not assumed after a steady ramp from firmware that sends on change', 'shelly-gen2', 0],
    ['is learned from equal gaps', 'tasmota', 1],
  ])('%s', async (_, input, notifications) => {
    await site.add({ when: FROST });
    await minutes(1);
    site.devices.get('barn')!.input = input;
    await minutes(30, (at) => site.send('barn', { temperature: 5 + at / 2 }));
    await minutes(10);
    expect(site.sent).toHaveLength(notifications);
  });

  it('is not assumed at a slower rate, on change only, or after an outage (seed cadence)', async () => {
    const random = seededRandom('cadence');
    await site.add({ when: FROST });
    for (let tick = 0, changing = 10; tick < 120; tick++) {
      site.send('barn', { [A]: 9 });
      if (tick % 12 === 0) site.send('barn', { [B]: 9 });
      if (tick < 5 || (tick < 40 && random.below(4) === 0)) site.send('barn', { temperature: ++changing });
      await site.pass(tick === 78 ? 200 * S : 3 * S);
    }
    expect(site.sent).toEqual([]);
    await repeat(140, { [A]: 9 });
    expect(site.sent).toMatchObject([{ metric: B, isMissing: true }]);
  });
});

describe('a selection', () => {
  it('follows a change of location at once', async () => {
    await site.label('a-1', { location: 'Barn' });
    await site.label('a-9', { location: 'Barn' });
    await site.add({ when: FROST, devices: ['a-*', 'b'], exclude: ['a-9'], locations: ['barn'] });
    for (const device of ['a-1', 'a-9', 'b', 'c']) await report({ temperature: 0 }, S, device);
    await site.label('b', { location: 'Barn' });
    await site.pass(2 * S);
    await site.label('a-1', { location: 'House' });
    await site.pass(2 * S);
    await site.label('a-1', { location: 'Barn' });
    await site.pass(2 * S);
    expect(site.sent.map(({ state, device }) => `${state} ${device}`)).toEqual([
      'firing a-1',
      'firing b',
      'resolved a-1',
      'firing a-1',
    ]);
    expect(site.summaries[2]).toBe('resolved: a-1 (House): Temperature is no longer watched');
  });

  it('keeps the alerts of the devices that an edit leaves covered', async () => {
    await site.add({ when: FROST });
    for (const device of ['a', 'b']) await report({ temperature: 0 }, S, device);
    await edit({ exclude: ['b'] });
    await site.pass(5 * S);
    expect(site.summaries.slice(2)).toEqual(['resolved: b: Temperature is no longer watched']);
  });

  it('covers a renamed device, and keeps the other alerts', async () => {
    await site.add({ when: FROST, device: 'b*' });
    await report({ temperature: 0 });
    await site.moveDevice('byre', 'stable');
    await report({ temperature: 0 }, 2 * S, 'stable');
    expect(site.sent).toMatchObject([
      { state: 'firing', device: 'barn' },
      { state: 'firing', device: 'stable' },
    ]);
  });
});

describe('flapping', () => {
  it.each([
    [2, 9],
    [2, 10],
    [60, 9],
  ])('every %i s for %i readings is reported once, and then the final state', async (gapS, readings) => {
    await site.add({ when: FROST });
    for (let at = 0; at < readings; at++) await report({ temperature: at % 2 === 0 ? 3 : 1 }, gapS * S);
    expect(site.states).toEqual(['firing', 'resolved', 'firing']);
    expect((await site.service.view()).active).toMatchObject([{ isFlapping: true }]);
    await site.pass(3 * gapS * S + 10 * S);
    expect(site.sent.filter(({ isMissing }) => !isMissing).map(({ isFlapping }) => isFlapping ?? false)).toEqual([
      false,
      false,
      true,
      false,
    ]);
    expect(site.summaries[3]).toMatch(
      readings === 9 ? /^resolved/ : /^firing.* is 1 °C.*stopped flapping and is still firing$/,
    );
  });

  it('reports a breach that lasts, and does not delay its recovery', async () => {
    await site.add({ when: FROST });
    for (const [temperature, forS] of [
      [1, 2],
      [3, 2],
      [1, 30],
      [3, 2],
    ] as const)
      await report({ temperature }, forS * S);
    expect(site.states).toEqual(['firing', 'resolved', 'firing', 'firing', 'resolved']);
    expect(site.summaries[3]).toContain('is still firing');
  });
});

it('edits a rule, keeping the other settings and the destinations', async () => {
  const hook = (host: string) => ({ channel: 'webhook', url: `https://${host}/s3cr3t` }) as const;
  await site.add({ when: FROST, forMs: S, exclude: ['x'], destinations: [hook('a.example'), hook('b.example')] });
  expect(
    await edit({
      when: 'any humidity > 90',
      removeDestinations: ['json a.example'],
      destinations: [hook('c.example')],
    }),
  ).toMatchObject({ forMs: S, exclude: ['x'], hysteresis: 2 });
  const { secret } = site.service.engine.mirror.rules.get('rule')!;
  expect(decryptDestinations(secret, { siteKey: 'a-site-key-for-tests' })).toEqual([
    hook('b.example'),
    hook('c.example'),
  ]);
  await edit({ hysteresis: 5 });
  expect(await edit({ when: FROST, exclude: [] })).toMatchObject({ hysteresis: 5, device: '*' });
  expect(await edit({ hysteresis: null, forMs: null })).toMatchObject({ hysteresis: 0.5, forMs: 0 });
  await expect(edit({ removeDestinations: ['x'] })).rejects.toThrow('It has: json b.example; json c.example');
});

it('saves each new rule within a second', async () => {
  for (const name of ['first-rule', 'second-rule']) {
    await site.add({ name, when: FROST });
    await site.pass(S);
    expect([...site.disks.values()].join()).toContain(name);
  }
});

describe('after an edit', () => {
  it('that a wrong clock dated in the future, a new alert keeps firing', async () => {
    await site.add({ when: FROST });
    site.edits = [{ kind: 'merge', from: 'next', to: 'barn', names: [], atMs: site.clock.wallMs() + 1e7 } as never];
    await report({ [A]: -5 }, 9 * S);
    expect(site.states).toEqual(['firing']);
  });

  it.each([
    { from: 'barn', to: 'next', untilMs: 1 },
    { from: 'next', to: 'barn' },
  ])("a replaced sensor's alert ends with the merge %j", async (merge) => {
    await site.add({ when: FROST });
    await report({ [A]: -5 });
    await report({ [B]: 9 }, 2 * S, 'next');
    site.edits = [{ ...merge, kind: 'merge', names: [], atMs: site.clock.wallMs() } as never];
    await site.pass(3 * S);
    expect(site.sent).toMatchObject([{ state: 'firing' }, { state: 'resolved', device: merge.to }]);
  });

  it.each([
    ['rename', ['shed'], ['firing']],
    ['removal', [], ['firing', 'resolved']],
  ])('an alert from before the clock was set back follows a %s', async (kind, devices, states) => {
    await site.add({ when: 'temperature > 30' });
    await report({ temperature: 35 }, 20 * S);
    site.stepClock(-10_800 * S);
    await site.pass(20 * S);
    if (kind === 'rename') {
      site.edits = [{ kind, from: 'barn', to: 'shed', names: [['barn', 'shed']], atMs: site.clock.wallMs() } as never];
      site.devices.set('shed', { ...site.devices.get('barn')!, device: 'shed' });
    }
    site.devices.delete('barn');
    await site.pass(20 * S);
    expect(
      (await site.service.view()).active.filter(({ isMissing }) => !isMissing).map(({ device }) => device),
    ).toEqual(devices);
    expect(site.states).toEqual(states);
    expect(await site.service.history({ device: 'shed', limit: 9 })).toHaveLength(devices.length);
  });

  it('an alert and its history follow a rename without a notification', async () => {
    await site.add({ when: 'temperature > 30', device: 'barn' });
    await report({ temperature: 35 }, 20 * S);
    site.edits = [
      { kind: 'rename', from: 'barn', to: 'shed', names: [['barn', 'shed']], atMs: site.clock.wallMs() } as never,
    ];
    site.devices.set('shed', { ...site.devices.get('barn')!, device: 'shed' }).delete('barn');
    await site.pass(3 * S);
    await site.moveDevice('barn', 'shed');
    await report({ temperature: 36 }, 40 * S, 'shed');
    expect((await site.service.view()).active).toMatchObject([{ device: 'shed', state: 'firing' }]);
    await report({ temperature: 20 }, 2 * S, 'shed');
    expect(site.states).toEqual(['firing', 'resolved']);
    const event = { device: 'shed', summary: expect.stringMatching(/^shed: /) };
    expect(await site.service.history({ device: 'shed', limit: 9 })).toMatchObject([event, event]);
  });

  it.each([
    ['temperature > 30', [20, 85], 20, 'resolved'],
    ['any temperature > 30', [85], null, 'resolved'],
    ['temperature > 30', [85, 29.9], 29.9, 'resolved'],
    ['temperature > 30', [85, 35], 35, 'firing'],
    ['temperature > 30', [35, 29.9, 85], 29.9, 'firing'],
  ])('%s with %j, of which %s is left, is %s', async (when, values, left, state) => {
    await site.add({ when });
    for (const temperature of values) await report({ temperature });
    const entry = Object.assign(site.devices.get('barn')!, { metrics: { temperature: left } });
    site.service.engine.watcher.correct(entry, (_, value) => value === 85);
    await site.pass(2 * S);
    expect(site.states.at(-1)).toBe(state);
    await report({ temperature: 40 });
    expect(site.states.at(-1)).toBe('firing');
  });
});
