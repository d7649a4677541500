import { afterEach, describe, expect, test } from 'vitest';
import { changedText } from '../../../../cli/commands/automation/text.ts';
import type { SwitchRequest } from '../../../../core/protocol/automations/automations.ts';
import { FLAGS } from '../../../../gateway/series/index.ts';
import { Site } from './site.ts';

let site: Site;
const start = async (rule?: Parameters<Site['add']>[0], nodes = 1): Promise<void> => {
  site = await Site.start(nodes);
  if (rule !== undefined) await site.add(rule);
};
const fan = () => site.service.view().automations[0];
const byHand = (request: SwitchRequest) => site.settle(site.service.switch('plug', request, 'ada'));
const SCHEDULED = { when: undefined, devices: [] };
afterEach(() => site.stop());

describe('conditions', () => {
  test('start in the safe state, and follow the readings with hysteresis', async () => {
    await start({});
    expect(fan()).toMatchObject({
      state: 'off',
      reason: 'no fresh reading of temperature@greenhouse: safe state',
      switch: 'plug:relay',
    });
    const states = [];
    for (const temperature of [29.8, 30.1, 29.8, 29.4]) {
      await site.hold(temperature, 250);
      states.push(site.isOn);
    }
    expect(states).toEqual([false, true, true, false]);
    expect(site.service.history({ name: 'fan', limit: 1 })).toMatchObject([
      { event: 'off', reason: 'the condition does not hold (temperature@greenhouse is 29.4)' },
    ]);
  });

  test("have their quantity's hysteresis under any field name", async () => {
    await start({ when: 'DS18B20-1.temperature > 30' });
    for (const value of [30.1, 29.9, 30.1, 29.4]) {
      site.send('greenhouse', { 'DS18B20-1.temperature': value });
      await site.pass(250);
    }
    expect(site.toggles).toEqual([true, false]);
  });

  test('warn of the fields and devices that they miss', async () => {
    await start();
    site.describe('bed-1', { temperature: 20 });
    site.describe('bed-2', { 'air.temperature': 35 });
    const warnings = async (rule: object) => (await site.add({ ...rule, replace: true })).warnings.join(' ');
    expect(await warnings({ devices: ['bed-*'] })).toMatch(/not watch bed-2 \(air.temperature\).*`any temperature`/);
    expect(await warnings({ devices: ['bed-2'] })).toMatch(/They report: air.temperature/);
    expect(await warnings({ devices: ['bde-2'] })).toBe('No device that has reported matches bde-2.');
    expect(await warnings({ devices: ['bed-*'], when: 'any temperature > 30' })).toBe('');
    expect(await warnings({ devices: [], when: 'temperature@greenhouse > 30' })).toBe('');
  });

  test('must hold for the stated time', async () => {
    await start({ forMs: 10_000 });
    await site.hold(35, 8_000);
    await site.hold(29.9);
    await site.hold(35, 9_000);
    expect(site.toggles).toEqual([]);
    await site.hold(35, 2_000);
    expect(site.toggles).toEqual([true]);
  });

  test('combine quantities, locations and other devices', async () => {
    await start({ when: 'any temperature < 2 and wind@mast < 5', devices: [], locations: ['tunnel'] });
    site.send('shed', { temperature: -5 });
    site.send('bed-1', { 'air.temperature': 5 });
    site.send('mast', { wind: 1 });
    await site.pass(500);
    expect(site.isOn).toBe(false);
    site.send('bed-2', { 'DS18B20-1.temperature': 1 });
    await site.pass(500);
    expect(site.isOn).toBe(true);
    site.send('mast', { wind: 9 });
    await site.pass(500);
    expect(site.isOn).toBe(false);
  });

  test.each([
    ['backfill', { flags: FLAGS.history | FLAGS.fed }],
    ['a replayed dead letter', { flags: 0 }],
    ["a hub's cached value", { flags: FLAGS.fed | FLAGS.unheard }],
    ["a device's backlog", { ageMs: 31_000 }],
    ["a broker's backlog", { waitedMs: 31_000 }],
  ])('ignore %s', async (_, how) => {
    await start({});
    site.send('greenhouse', { temperature: 40 }, how);
    await site.pass(5_000);
    expect(site.toggles).toEqual([]);
  });

  test('ignore a backlog whose link stalls, but not a clock that is as far behind', async () => {
    await start({});
    const startMs = site.nowMs;
    for (let count = 0; count < 20; count++) {
      site.send('greenhouse', { temperature: 40 }, { ageMs: 7_200_000 + site.nowMs - startMs - count * 10_000 });
      await site.pass(count % 5 < 2 ? 10_000 : 250);
    }
    expect(site.toggles).toEqual([]);
    for (let count = 0; count < 4; count++) {
      site.send('greenhouse', { temperature: 40 }, { ageMs: 7_200_000 });
      await site.pass(5_000);
    }
    expect(site.toggles).toEqual([true]);
  });

  test('use only the newest reading of a short backlog, and accept a slightly slow clock', async () => {
    await start({});
    for (let ageMs = 25_000; ageMs >= 0; ageMs -= 5_000) {
      site.send('greenhouse', { temperature: ageMs === 0 ? 20 : 40 }, { ageMs });
      await site.pass(250);
    }
    await site.pass(2_000);
    expect(site.toggles).toEqual([]);
    for (let count = 0; count < 6; count++) {
      site.send('greenhouse', { temperature: 40 }, { ageMs: 10_000 });
      await site.pass(250);
    }
    expect(site.toggles).toEqual([true]);
  });
});

describe('the safe state', () => {
  test('beats the minimum on time when the metric stops, even if its device still reports', async () => {
    await start({ staleMs: 10_000, minOnMs: 600_000 });
    await site.hold(35, 9_000);
    await site.pass(8_000);
    site.send('greenhouse', { humidity: 50 });
    expect(site.isOn).toBe(true);
    await site.pass(2_000);
    expect(site.isOn).toBe(false);
  });

  test('applies at once to an unavailable value', async () => {
    await start({ safe: 'on' });
    await site.hold(20);
    site.sendUnavailable('greenhouse', 'temperature');
    await site.pass(250);
    expect(site.toggles).toEqual([true, false, true]);
  });

  test.each(['pause', 'remove'])('follows a %s, after which the switch is left alone', async (verb) => {
    await start({ minOnMs: 600_000, onLeave: ['publish a/b bye'] });
    await site.hold(35);
    await site.settle(
      verb === 'pause' ? site.service.setPaused('fan', true, 'ada') : site.service.remove('fan', 'ada'),
    );
    await site.hold(35, 2_000);
    site.setRelay(true);
    await site.hold(35, 120_000);
    expect([site.toggles, site.actions]).toEqual([[true, false, true], ['publish a/b bye']]);
    expect(site.nodes.get('gateway-1')?.engine.isInUse).toBe(verb === 'pause');
  });
});

describe('a pause', () => {
  const pause = async () => changedText('pause', await site.settle(site.service.setPaused('fan', true, 'ada')));

  test('says whether the switch confirmed it, and outlasts a replacement', async () => {
    await start({});
    await site.hold(35);
    expect(await pause()).toContain('was switched to its safe state');
    await site.add({ hysteresis: 2, replace: true });
    await site.hold(35);
    expect(site.toggles).toEqual([true, false]);
    await site.settle(site.service.setPaused('fan', false, 'ada'));
    await site.hold(35);
    site.isLost = () => true;
    expect(await pause()).toContain('plug:relay has not confirmed that it is off (paused: safe state)');
  });

  test('ends the fault of the previous command', async () => {
    await start({});
    site.isLost = () => true;
    await site.hold(35, 10_000);
    expect(site.service.problems()).toHaveLength(1);
    expect(await pause()).not.toContain('Problem');
  });
});

describe('the maximum run time', () => {
  test('locks out until the condition clears, which a dead sensor does not do', async () => {
    await start({ maxRunMs: 20_000, staleMs: 5_000 });
    await site.hold(35, 22_000);
    await site.pass(10_000);
    await site.hold(35, 5_000);
    expect([site.toggles, fan()?.reason]).toEqual([[true, false], 'locked out after the maximum run time']);
    await site.hold(20);
    await site.hold(35, 22_000);
    await site.settle(site.service.setPaused('fan', false, 'ada'));
    expect(site.toggles).toEqual([true, false, true, false, true]);
  });

  test('counts through a restart without a quorum, and through a replacement', async () => {
    await start({ maxRunMs: 60_000, onEnter: ['publish a/b hello'] });
    await site.hold(35, 10_000);
    await site.add({ maxRunMs: 60_000, hysteresis: 2, replace: true });
    site.kill('gateway-1');
    await site.pass(30_000);
    const sent = site.commands.length;
    site.boot('gateway-1', { hasQuorum: false });
    await site.pass(18_000);
    expect(site.commands.slice(sent)).toMatchObject([{ isOn: true }]);
    await site.pass(3_000);
    expect([site.toggles, site.actions]).toEqual([[true, false], ['publish a/b hello']]);
  });
});

describe('schedules', () => {
  test('a window crosses midnight in the zone of the site, and is off while the time is unknown', async () => {
    await start({ ...SCHEDULED, between: ['22:00-06:00'] });
    const states = [];
    for (const hours of [8.9, 0.2, 7.8, 0.2, 16]) {
      site.stepClock(hours * 3_600_000);
      await site.pass(1_000);
      states.push(site.isOn);
    }
    site.isTimeKnown = false;
    await site.pass(1_000);
    expect([...states, site.isOn]).toEqual([false, true, true, false, true, false]);
  });

  test('a cron run keeps its length when the clock steps, and is not repeated', async () => {
    await start({ ...SCHEDULED, cron: '1 13 * * *', durationMs: 120_000 });
    await site.pass(70_000);
    site.stepClock(-60_000);
    await site.pass(80_000);
    expect(site.toggles).toEqual([true]);
    await site.pass(20_000);
    expect(site.toggles).toEqual([true, false]);
    site.stepClock(-120_000);
    await site.pass(240_000);
    expect(site.toggles).toEqual([true, false]);
  });
});

describe('a switch', () => {
  test('that does not obey is retried with backoff, and shown', async () => {
    await start({});
    await site.hold(20);
    site.isLost = () => true;
    const sent = site.commands.length;
    await site.hold(35, 130_000);
    const times = site.commands.slice(sent).map(({ atMs }) => atMs);
    expect(times.slice(1).map((atMs, at) => Math.floor((atMs - (times[at] as number)) / 1_000))).toEqual([
      2, 4, 8, 16, 32, 60,
    ]);
    const fault = 'plug:relay does not obey: it was switched on, but reports off';
    expect([fan()?.problem, site.service.problems()[0]?.reason]).toEqual([fault, `${fault}.`]);
    site.isLost = () => false;
    site.setRelay(false);
    await site.hold(35);
    expect(site.isOn).toBe(true);
    await site.hold(35, 11_000);
    expect(site.service.history({ limit: 3 }).map(({ event }) => event)).toEqual(['recovered', 'fault', 'on']);
    expect(site.service.problems()).toEqual([]);
  });

  test.each([35, 20])('that obeys after a restart is no longer a problem (at %d °C)', async (temperature) => {
    await start({});
    await site.hold(55 - temperature);
    site.isLost = () => true;
    await site.hold(temperature, 20_000);
    expect(site.service.problems()).toHaveLength(1);
    site.kill('gateway-1');
    site.isLost = () => false;
    site.boot('gateway-1');
    for (const ms of [5_000, 30_000, 90_000]) {
      await site.hold(temperature, ms);
      expect([site.isOn, fan()?.problem], `${ms} ms`).toEqual([temperature > 30, undefined]);
    }
  });

  test('that is offline is a problem, whatever it reported last', async () => {
    await start({});
    await site.hold(35);
    site.isLost = () => true;
    Object.assign(site.devices.get('plug') ?? {}, { availability: 'offline' });
    await site.hold(35, 45_000);
    expect(site.service.problems()[0]?.reason).toMatch(/switched on, but is offline/);
    expect((await byHand({ state: 'on' })).problem).toMatch(/not confirmed/);
    site.isLost = () => false;
    site.setRelay(false);
    await site.hold(35, 15_000);
    expect([site.isOn, site.service.problems()]).toEqual([true, []]);
  });

  test('can be overridden for a time, also through a failover, or until `auto`', async () => {
    await start({}, 2);
    await site.hold(35);
    expect(await byHand({ state: 'off', forMs: 60_000 })).toMatchObject({
      state: 'off',
      reported: 'off',
      problem: undefined,
    });
    site.kill(site.actors[0] as string);
    await site.hold(35, 58_000);
    expect(site.toggles).toEqual([true, false]);
    await site.hold(35, 3_000);
    const { overrideUntilMs = 0 } = await byHand({ state: 'off' });
    expect(Math.round((overrideUntilMs - site.clock.wallMs()) / 60_000)).toBe(60);
    await byHand({ state: 'auto' });
    expect(site.toggles).toEqual([true, false, true, false, true]);
  });

  test('without an automation stays as it was set, or goes off after the stated time; then no timer runs', async () => {
    await start(undefined, 2);
    await byHand({ state: 'on' });
    await site.pass(100_000);
    expect(site.toggles).toEqual([true]);
    await byHand({ state: 'on', forMs: 5_000 });
    await site.pass(10_000);
    expect(site.toggles).toEqual([true, false]);
    site.store.stop();
    site.clock.advance(1_000);
    expect(site.clock.nextDueMs()).toBeUndefined();
  });

  test('does not get a manual command late', async () => {
    await start();
    site.isLost = () => true;
    expect((await byHand({ state: 'on' })).problem).toBe('plug:relay has not confirmed the command');
    await site.pass(6_000);
    site.isLost = () => false;
    await site.pass(200_000);
    expect(site.toggles).toEqual([]);
  });
});

describe('two gateways', () => {
  test('take turns without toggling the plug or repeating an action', async () => {
    await start({ onEnter: ['publish a/b hello'] }, 2);
    await site.hold(35);
    for (const name of ['gateway-1', 'gateway-2', 'gateway-1']) {
      site.kill(name);
      await site.pass(10_000);
      expect(site.commands.at(-1)?.by).not.toBe(name);
      site.boot(name, { hasQuorum: false });
      await site.pass(10_000);
      expect(site.actors).toHaveLength(1);
    }
    expect([site.toggles, site.actions]).toEqual([[true], ['publish a/b hello']]);
  });

  test('one that returns with outdated inputs does not act on them', async () => {
    await start({ staleMs: 10_000 }, 2);
    await site.hold(35);
    const resume = site.freeze('gateway-1');
    await site.hold(35, 60_000);
    resume();
    await site.hold(35, 20_000);
    expect([site.toggles, site.actors]).toEqual([[true], ['gateway-2']]);
  });
});

describe('rules', () => {
  test.each([
    [{ name: 'fan' }, /exists/],
    [{ switch: 'plug:1' }, /fan already switches plug:relay/],
    [{ switch: 'plug-renamed' }, /fan already switches/],
    [{ switch: undefined, onEnter: ['publish cmnd/plug/Power1 ON'] }, /fan already switches/],
    [{ switch: 'greenhouse', when: 'power@plug > 5' }, /loop.*other → fan → other/],
    [{ switch: 'greenhouse', when: 'relay == off' }, /loop/],
    [{ switch: 'nobody', requireSensors: true }, /No device named "nobody"/],
    [{ switch: undefined }, /Give --switch/],
    [{ devices: [] }, /--device/],
    [{ when: 'silent' }, /compares metrics/],
    [{ between: ['25:00-06:00'] }, /time window/],
    [{ cron: '* * * * * *', durationMs: 1_000 }, /five-field/],
    [{ cron: '0 6 * * *' }, /--duration/],
    [{ minOnMs: 5_000, maxRunMs: 1_000 }, /exceeds/],
    [{ onEnter: ['reboot now'] }, /An action is/],
    [{ onEnter: ['call pi gpio [1]'] }, /JSON object/],
    [{ onEnter: ['webhook file:///etc/passwd'] }, /HTTP/],
    [{ onEnter: ['publish a/# x'] }, /not a valid topic/],
    ...[
      '$SYS/x',
      '$feed/request',
      'lattice/v1/home/accounts/x',
      'mesh/v1/home/broker-1/cmd',
      'homeassistant/status',
      'zigbee2mqtt/bridge/request/permit_join',
    ].map((topic): [object, RegExp] => [{ onEnter: [`publish ${topic} x`] }, /control topic/]),
  ] as [object, RegExp][])('refuses %j', async (rule, message) => {
    await start({ when: 'temperature > 30 or relay == on' });
    site.describe('greenhouse', { temperature: 20, relay: false }, 'tasmota');
    site.describe('plug-renamed', { relay: false }, 'tasmota');
    await expect(site.add({ name: 'other', ...rule })).rejects.toThrow(message);
  });

  test('refuses a topic that the operator may not use', async () => {
    await start();
    await expect(site.add({}, 'limited')).rejects.toMatchObject({ code: 'TOPIC_FORBIDDEN' });
    await expect(site.service.switch('plug', { state: 'on' }, 'limited')).rejects.toMatchObject({
      code: 'TOPIC_FORBIDDEN',
    });
  });

  test('stops a loop that only shows at run time', async () => {
    await start({});
    for (let count = 0; count < 60; count++) await site.hold(site.isOn ? 20 : 40, 500);
    expect(site.toggles.length).toBeLessThanOrEqual(20);
    expect(fan()).toMatchObject({ state: 'off', problem: expect.stringMatching(/stopped.*resume fan/) });
    await site.settle(site.service.setPaused('fan', false, 'ada'));
    expect(site.isOn).toBe(true);
  });

  test("hides a webhook's URL, and records its failure without a retry", async () => {
    await start({ onEnter: ['webhook https://example.com/s3cret'] });
    await site.hold(35, 20_000);
    const stored = await site.settle(site.group.range({ prefix: '' }));
    expect(JSON.stringify([stored, site.service.view()])).not.toContain('s3cret');
    const faults = site.service.history({ limit: 9 }).filter(({ event }) => event === 'fault');
    expect(faults).toMatchObject([{ reason: 'the webhook action failed: HTTP 500' }]);
  });

  test('are tested with a value in place of every field of its quantity', async () => {
    await start({ when: 'any temperature > 30' });
    site.send('greenhouse', { 'air.temperature': 35 });
    await site.pass(250);
    expect(await site.service.test('fan', [['temperature', '20']], undefined)).toMatchObject({ state: 'off' });
  });

  test('are tested without switching', async () => {
    await start({});
    expect(await site.service.test('fan', [['temperature', '35']], undefined)).toMatchObject({
      state: 'on',
      commands: ['publish cmnd/plug/POWER ON'],
    });
    await site.pass(1_000);
    expect(site.toggles).toEqual([]);
  });

  test.each([
    ['the new name', 'plug', 'spare'],
    ['the old name', 'spare', 'plug'],
  ])('drive a successor that is merged under %s, and switch the old plug off', async (_, from, to) => {
    await start({ onEnter: ['publish vent OPEN'], onLeave: ['publish vent CLOSE'] });
    await site.hold(35);
    site.names.set('plug', 'plug-replaced').set('spare', to);
    site.describe(to, { state: true }, 'zigbee2mqtt');
    await site.moveDevice(from, to, true);
    await site.hold(35, 20_000);
    expect([site.isOn, [...site.others]]).toEqual([false, [['zigbee2mqtt/spare/set', true]]]);
    expect([fan()?.switch, fan()?.warnings, site.service.problems()]).toEqual([`${to}:state`, [], []]);
    expect(site.actions.at(-1)).toBe('publish vent OPEN');
  });

  test('warn if a successor cannot take over', async () => {
    await start({});
    site.describe('spare', { relay: false }, 'tasmota');
    await site.add({ name: 'other', switch: 'spare' });
    site.names.set('plug', 'plug-replaced');
    await site.moveDevice('plug', 'spare', true);
    expect(site.service.view().automations.map(({ warnings }) => warnings)).toEqual([
      [expect.stringMatching(/still drives the switch that spare replaced/)],
      [],
    ]);
  });

  test('follow renamed devices without a toggle', async () => {
    await start({});
    await site.hold(35);
    site.names.set('plug', 'plug-renamed');
    for (const name of ['greenhouse', 'plug', 'plug']) await site.moveDevice(name, `${name}-renamed`);
    await site.pass(2_000);
    expect(fan()).toMatchObject({ devices: ['greenhouse-renamed'], switch: 'plug-renamed:relay' });
    expect(site.toggles).toEqual([true]);
    site.send('greenhouse-renamed', { temperature: 20 });
    await site.pass(500);
    expect(site.isOn).toBe(false);
  });
});

test('after an edit that deletes its input, an automation is in its safe state until the next reading', async () => {
  await start({}, 3);
  await site.hold(70);
  const left = { device: 'greenhouse', metrics: { temperature: 20 } };
  site.update(left.device, left);
  [...site.nodes.values()].at(-1)?.tap.correct(left, (_, value) => value === 70);
  await site.pass(2_000);
  await site.hold(35);
  expect(site.toggles).toEqual([true, false, true]);
});
