import { afterEach, describe, expect, test } from 'vitest';
import { INPUT_DEVICES_MAX } from '../../../../gateway/features/automations/core/inputs.ts';
import { FLAGS } from '../../../../gateway/series/index.ts';
import { Site } from './site.ts';

let site: Site;
const start = async (rule?: Parameters<Site['add']>[0], nodes = 1) => {
  site = await Site.start(nodes);
  if (rule !== undefined) await site.add(rule);
};
const fan = () => site.service.view().automations[0];
const problems = () => site.service.problems().map(({ reason }) => reason);
const tried = async (values: Record<string, string>) =>
  (await site.service.test('fan', Object.entries(values), undefined)).state;
const TANK = 'temperature < 55 and power@solar > 2000';
afterEach(() => site.stop());

describe('a fleet beyond the limit', () => {
  const flood = async (prefix: string, metrics: Record<string, number>): Promise<void> => {
    for (let at = 0; at < 1.3 * INPUT_DEVICES_MAX; at++) site.send(prefix + at, metrics);
    await site.pass(1_000);
  };

  test.each(['*', 'greenhouse'])('does not evict the input that holds a rule on %s', async (name) => {
    await start({ devices: [name, 'd*'] });
    await site.hold(35);
    await flood('d', { temperature: 20 });
    expect([site.toggles, fan()?.warnings]).toEqual([[true], [expect.stringContaining('dropped')]]);
  });

  test('does not restart the duration of a breach', async () => {
    await start({ devices: ['*'], forMs: 2_500 });
    for (const prefix of 'abc') await flood(prefix, { temperature: 35 });
    await site.pass(500);
    expect(site.toggles).toEqual([true]);
  });

  test('leaves another rule its input, also one from before the rule', async () => {
    await start();
    await site.add({
      name: 'wide',
      devices: ['d*'],
      when: 'humidity > 90',
      switch: undefined,
      onEnter: ['publish a/b 1'],
    });
    await site.hold(20);
    await flood('d', { humidity: 95 });
    await site.add({ devices: ['green*'] });
    await flood('dd', { humidity: 95 });
    expect(fan()?.reason).toBe('the condition does not hold');
  });
});

describe('a hysteresis', () => {
  test('is refused for unlike quantities, and draws a warning if it is implausible', async () => {
    await start();
    await expect(site.add({ when: TANK, hysteresis: 300 })).rejects.toThrow(/temperature and power.*--until/);
    expect((await site.add({ hysteresis: 27 })).warnings).toEqual([expect.stringMatching(/implausible.*3 °C/)]);
  });

  test('that is stored for unlike quantities gives way to the defaults', async () => {
    await start({ when: TANK });
    await site.settle(
      site.book.change({ id: 'fan' }, { act: 'edit', details: {} }, ([rule]) => rule && { ...rule, hysteresis: 300 }),
    );
    site.send('solar', { power: 3_000 });
    for (const [temperature, state] of [
      [50, 'on'],
      [55.2, 'on'],
      [90, 'off'],
      [55.2, 'off'],
    ] as const) {
      expect(await site.pass(250).then(() => tried({ temperature: `${temperature}` }))).toBe(state);
      await site.hold(temperature);
      expect(site.isOn).toBe(state === 'on');
    }
    expect(fan()?.warnings).toEqual([expect.stringMatching(/300 cannot serve/)]);
  });
});

describe('until', () => {
  test('switches on above one limit and off below another', async () => {
    await start({ until: 'temperature < 27' });
    const states = [];
    for (const temperature of [28, 31, 28, 27, 26.9, 29])
      states.push(await site.hold(temperature).then(() => site.isOn));
    expect(states).toEqual([false, true, true, true, false, false]);
  });

  test('stays on through a rename between its limits', async () => {
    await start({ until: 'temperature < 20' });
    for (const temperature of [35, 28]) await site.hold(temperature);
    await site.moveDevice('greenhouse', 'tunnel');
    await site.pass(2_000);
    expect(site.toggles).toEqual([true]);
  });

  test('follows a rename, with the age limit of its input', async () => {
    await start({ until: 'level@tank < 10', staleMsByInput: { 'level@tank': 5_000 } });
    await site.moveDevice('tank', 'butt');
    site.send('butt', { level: 50 });
    await site.hold(35, 7_000);
    expect([site.toggles, fan()?.reason]).toEqual([[true, false], 'no fresh reading of level@butt: safe state']);
  });

  test.each([{ until: 'temperature < 27' }, { when: 'battery low' }])(
    '%j is stored as it was written',
    async (rule) => {
      await start(rule);
      const stored = await site.settle(site.group.get('lattice/automations/v1/rules/fan'));
      expect(JSON.parse(stored?.value ?? '')).toMatchObject({ when: 'temperature > 30', ...rule });
      expect(fan()).toMatchObject({ when: 'temperature > 30', ...rule });
    },
  );

  test.each([
    [{ until: 'temperature < 27', hysteresis: 1 }, /not both/],
    [{ until: 'power@plug < 5' }, /loop/],
    [{ when: undefined, devices: [], between: ['01:00-02:00'], until: 'a > 1' }, /need --when/],
    [{ staleMsByInput: { temp: 5_000 } }, /uses temperature/],
  ])('refuses %j', async (rule, message) => {
    await start();
    await expect(site.add(rule)).rejects.toThrow(message);
  });
});

describe('a dead sensor', () => {
  test('ends the run while another input is within its hysteresis, and is named', async () => {
    await start({ when: 'temperature < 15 and temperature@room < 19', staleMs: 10_000 });
    site.send('room', { temperature: 17 });
    await site.hold(14);
    await site.hold(15.2, 8_000);
    expect([site.isOn, problems()]).toEqual([true, []]);
    expect([await tried({ temperature: '10' }), await tried({ 'temperature@room': '25' })]).toEqual(['on', 'off']);
    await site.hold(15.2, 2_000);
    expect([site.isOn, fan()?.reason]).toEqual([false, 'no fresh reading of temperature@room: safe state']);
    expect(site.service.problems()).toEqual([
      {
        code: 'AUTOMATION_FAULT',
        subject: { automation: 'fan' },
        automation: 'fan',
        reason: 'fan has no fresh reading of temperature@room.',
        automationFaults: [
          { kind: 'staleInput', automation: 'fan', inputs: [{ device: 'room', metric: 'temperature' }], more: 0 },
        ],
      },
    ]);
  });

  test('among several is a problem until it is marked optional or removed', async () => {
    await start({ devices: ['*'], staleMs: 5_000 });
    site.send('bed-1', { temperature: 20 });
    await site.hold(35, 6_000);
    expect([site.isOn, problems()]).toEqual([true, ['fan has no fresh reading of temperature@bed-1.']]);
    site.update('bed-1', { settings: { temperature: { optional: true } } });
    expect(problems()).toEqual([]);
    site.devices.delete('bed-1');
    expect(problems()).toEqual([]);
  });

  test.each([
    [{ when: 'not any temperature > 60' }, false],
    [{ when: 'any temperature < 60' }, true],
  ])('among the probes of %j leaves it on: %s', async (rule, isOn) => {
    await start({ ...rule, staleMs: 5_000 });
    site.send('greenhouse', { 'top.temperature': 50 });
    await site.hold(40);
    expect(site.isOn).toBe(true);
    await site.hold(40, 5_000);
    expect(site.isOn).toBe(isOn);
  });

  test('does not live on under its old name', async () => {
    await start({ devices: ['bed-*'] });
    site.send('bed-1', { temperature: 35 });
    await site.pass(500);
    await site.moveDevice('bed-1', 'bed-2');
    site.devices.delete('bed-1');
    site.send('bed-2', { temperature: 20 });
    await site.pass(500);
    await site.moveDevice('bed-2', 'bed-3');
    await site.pass(500);
    expect(site.toggles).toEqual([true, false]);
  });
});

describe('a contact', () => {
  const startClosed = async (availability?: 'online') => {
    await start({ when: 'temperature > 30 and contact@door == true', staleMs: 10_000 });
    site.send('door', { contact: true });
    for (const device of ['door', 'greenhouse']) site.update(device, { availability });
  };

  test('holds while its device is online, unlike a thermometer', async () => {
    await startClosed('online');
    await site.hold(35, 100_000);
    expect(site.toggles).toEqual([true]);
    await site.pass(11_000);
    expect([site.isOn, fan()?.reason]).toEqual([false, 'no fresh reading of temperature@greenhouse: safe state']);
    await site.hold(35);
    site.update('door', { availability: 'offline' });
    await site.hold(35);
    expect([site.toggles.length, fan()?.reason]).toEqual([4, 'no fresh reading of contact@door: safe state']);
  });

  test.each([
    ['its own age limit', { staleMsByInput: { 'contact@door': 10_000 } }],
    ['the age limit of a rule that holds no states', { holdsStates: false }],
  ])('ends at %s', async (_, change) => {
    await startClosed('online');
    await site.settle(
      site.book.change({ id: 'fan' }, { act: 'edit', details: {} }, ([rule]) => rule && { ...rule, ...change }),
    );
    await site.hold(35, 12_000);
    expect(site.toggles).toEqual([true, false]);
  });

  test('goes stale after another gateway refused readings, also through a restart, until it is heard', async () => {
    await start({ when: 'contact == true', devices: ['door'], staleMs: 10_000 }, 2);
    site.send('door', { contact: true });
    site.update('door', { availability: 'online' });
    await site.pass(40_000);
    expect([site.toggles, site.actors]).toEqual([[true], ['gateway-1']]);
    site.nodes.get('gateway-2')?.outages.noteRefusal(site.clock.wallMs());
    await site.pass(11_000);
    for (const name of ['gateway-1', 'gateway-2']) site.kill(name);
    site.boot('gateway-1');
    await site.pass(20_000);
    expect(site.toggles).toEqual([true, false]);
    site.send('door', { contact: true });
    await site.pass(40_000);
    expect(site.isOn).toBe(true);
  });

  test('without availability holds while its device sends anything', async () => {
    await startClosed();
    for (let count = 0; count < 10; count++) await site.hold(35, 5_000).then(() => site.send('door', { battery: 90 }));
    expect(site.toggles).toEqual([true]);
    await site.hold(35, 11_000);
    expect(site.isOn).toBe(false);
  });

  test('does not hold a state whose change arrived late', async () => {
    await startClosed('online');
    await site.hold(35, 100_000);
    site.send('door', { contact: false }, { waitedMs: 60_000 });
    await site.hold(35);
    expect(site.toggles).toEqual([true, false]);
  });

  test("follows a hub's timeout", async () => {
    await startClosed('online');
    await site.hold(35);
    site.send('door', { contact: false }, { flags: FLAGS.fed | FLAGS.unheard });
    await site.hold(35);
    expect(site.toggles).toEqual([true, false]);
  });
});

describe('a new automation', () => {
  test.each([1, 2])('uses the latest fresh value until it is stale, on %i nodes', async (nodes) => {
    await start(undefined, nodes);
    site.setRelay(true);
    site.send('door', { contact: true });
    site.update('door', { availability: 'online' });
    await site.pass(100_000);
    site.send('greenhouse', { temperature: 35 });
    await site.pass(40_000);
    expect(await site.add({ when: 'temperature > 30 and contact@door', staleMs: 60_000 })).toMatchObject({
      state: 'on',
    });
    expect(site.commands.filter(({ isOn }) => !isOn)).toEqual([]);
    await site.pass(21_000);
    expect(site.isOn).toBe(false);
  });

  test.each([
    ['is stale although its device reports', () => site.pass(61_000).then(() => site.send('greenhouse', { rssi: 1 }))],
    [
      'was old on arrival',
      async () => {
        await site.pass(61_000);
        site.send('greenhouse', { temperature: 36 }, { ageMs: 45_000 });
        await site.pass(1_000);
        site.send('greenhouse', { humidity: 50 });
      },
    ],
    ['has become unavailable', () => site.sendUnavailable('greenhouse', 'temperature')],
  ])('ignores a value that %s', async (_, spoil) => {
    await start();
    await site.hold(35);
    await spoil();
    await site.add({ staleMs: 60_000 });
    expect(site.toggles).toEqual([]);
  });
});
