import { afterEach, beforeEach, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { newNtfyTopic } from '../../../../core/protocol/webhooks/index.ts';
import { stubHttp } from '../../../support/stub-http.ts';
import { firstOf } from '../../../support/tier.ts';
import { Site } from '../alerts/site.ts';

/* A chain of shops with 40 fridges each, and what its phones and programs receive. */

const S = 1_000;
const MINUTE = 60 * S;
const WARM = { name: 'warm', when: 'temperature > 8' };
let site: Site;
let status: number;
let requests: { url: string; title: string; text: string; atMs: number }[];

const two = (number: number) => String(number).padStart(2, '0');
const range = (length: number, from = 1) => Array.from({ length }, (_, at) => at + from);
const fridges = (shop: number, count = 40) => range(count).map((at) => `s${two(shop)}-${at}`);
const send = (temperature: number, devices: string[]) => {
  for (const device of devices) site.send(device, { temperature });
};

async function open(shops: number[], count = 40): Promise<string[]> {
  for (const shop of shops)
    for (const [at, device] of fridges(shop, count).entries())
      await site.label(device, { label: `Fridge ${at + 1}`, location: `Store ${two(shop)}` });
  const all = shops.flatMap((shop) => fridges(shop, count));
  send(4, all);
  return all;
}

async function phoneOf(username: string, pattern?: string) {
  const topic = newNtfyTopic();
  site.accounts.users.set(username, { scope: pattern ? { devices: [pattern], locations: [] } : undefined });
  await site.settle(site.service.setup.setOwn({ service: 'ntfy', topic }, { username, role: 'staff' }));
  const messages = () => requests.filter(({ url }) => url.includes(topic));
  return Object.assign(() => messages().map(({ title, text }) => `${title} | ${text}`), { messages });
}

let unstub: () => void;

beforeEach(async () => {
  [requests, status] = [[], 200];
  unstub = stubHttp(({ url, headers, body }) => {
    if (status === 200)
      requests.push({ url: String(url), title: headers.title, text: body, atMs: site.clock.wallMs() });
    return status;
  });
  site = await Site.start();
  await site.settle(site.service.setup.setServices({ ntfy: 'http://127.0.0.1:1', allowsStaff: true }, 'ada'));
});

afterEach(async () => {
  await site.stop();
  unstub();
  expect(site.errors).toEqual([]);
});

it('names a freezer that fails 40 s after the fridges of another shop, at once', async () => {
  const phone = await phoneOf('ada');
  await open([1], 12);
  await site.label('freezer', { label: 'Freezer', location: 'Store 02' });
  await site.add({ ...WARM, contacts: ['ada'] });
  send(12, fridges(1, 12));
  await site.pass(40 * S);
  send(25, ['freezer']);
  await site.pass(2 * S);
  expect(phone()).toEqual([
    expect.stringMatching(/^Alarm: warm \(12 alerts\) \| .* on 12 devices\nStore 01: 12 of 12 too warm$/),
    'Alarm: warm (Freezer) | Freezer (Store 02): Temperature is 25 °C, above 8 °C',
  ]);
  expect(site.sent).toMatchObject([
    { device: 'site', count: 12 },
    { device: 'freezer', value: 25 },
  ]);
});

it.each(firstOf(['temperature > 8', 'silent']))(
  'tells each user of their own among 640 silent devices (%s)',
  async (when) => {
    const [spared, affected] = [await phoneOf('bo', 's01-*'), await phoneOf('cy', 's17-*')];
    await phoneOf('ada');
    const [own, dark] = [await open([1]), [...range(15, 2).flatMap((shop) => fridges(shop)), ...(await open([17]))]];
    await site.add({ when, contacts: ['ada', 'bo', 'cy'], ...(when === 'silent' && { forMs: 2 * MINUTE }) });
    const run = async (minutes: number, devices: string[]) => {
      for (let minute = 0; minute < minutes; minute++) {
        send(4, devices);
        site.send('s01-1', { temperature: 12 });
        await site.pass(MINUTE, 5 * S);
      }
    };
    await run(12, [...own.slice(1), ...dark]);
    await run(10, own.slice(1));
    await run(4, [...own.slice(1), ...dark]);
    expect(site.sent.filter(({ count }) => count === 640).map(({ state }) => state)).toEqual(['firing', 'resolved']);
    expect(spared()).toEqual(
      when === 'silent' ? [] : [expect.stringContaining('Fridge 1 (Store 01): Temperature is 12')],
    );
    expect(affected.messages().map(({ text }) => text.split('\n').slice(1))).toEqual([
      [`Store 17: 40 of 40 ${when === 'silent' ? 'not reporting' : 'without data'}`],
      ['Store 17: 40 of 40 reporting'],
    ]);
  },
);

it('sends two alarms and two recoveries for 40 fridges that pass a limit within 20 s', async () => {
  const phone = await phoneOf('ada');
  await open([7]);
  await site.add({
    ...WARM,
    contacts: ['ada'],
    destinations: [{ channel: 'webhook', url: 'http://127.0.0.1:1/json' }],
  });
  for (const temperature of [12, 4]) {
    for (const device of fridges(7)) {
      send(temperature, [device]);
      await site.pass(S / 2, 25);
    }
    await site.pass(2 * MINUTE);
    expect(site.service.engine.findings()).toEqual([]);
  }
  expect(phone()).toEqual([
    expect.stringContaining('Fridge 1 (Store 07): Temperature is 12'),
    expect.stringMatching(/^Alarm: warm \(39 alerts\) .*\nStore 07: 40 of 40 too warm$/),
    expect.stringContaining('Fridge 1 (Store 07): Temperature is back at 4'),
    'Over: warm (39 alerts) | 39 devices recovered\nStore 07: 40 of 40 normal',
  ]);
  const json = requests.filter(({ url }) => url.endsWith('/json')).map(({ text }) => JSON.parse(text));
  expect(json).toEqual(site.sent);
  expect(json.map(({ device }) => device)).toEqual([...fridges(7), ...fridges(7)]);
});

it('lists 24 dark shops with counts in one message, and 50 within the length that a phone shows', async () => {
  const phone = await phoneOf('ada');
  const all = await open(range(50), 6);
  await site.add({ when: 'silent', forMs: MINUTE, contacts: ['ada'] });
  const run = async (rounds: number, devices: string[]) => {
    for (let round = 0; round < rounds; round++) {
      send(4, devices);
      await site.pass(20 * S, S);
    }
  };
  await run(1, all);
  await run(6, all.slice(24 * 6));
  const lines = range(24).map((shop) => `Store ${two(shop)}: 6 of 6 not reporting`);
  expect(phone.messages().map(({ text }) => text)).toEqual([['144 devices are silent', ...lines].join('\n')]);
  await run(4, all);
  await run(6, all.slice(-5));
  const { text } = phone.messages().at(-1);
  expect(text).toMatch(
    /^295 devices are silent\nStore 50: 1 of 6 not reporting: Fridge 1\n6 of 6 not reporting in each/,
  );
  expect(text.match(/Store \d\d/g)).toHaveLength(50);
  expect(text.length).toBeLessThan(1_000);
});

it("tells a person of a batch's recoveries within a minute, and programs once, as released", async () => {
  const phone = await phoneOf('ada');
  await open([1], 12);
  await site.add({ ...WARM, contacts: ['ada'] });
  send(12, fridges(1, 12));
  await site.pass(2 * MINUTE);
  for (const [at, device] of fridges(1, 12).entries()) {
    send(4, [device]);
    await site.pass(at === 3 ? 50 * S : 30 * S);
    if (at === 3) expect(phone().at(-1)).toMatch(/^Partly over: .*\nStore 01: 4 of 12 normal, including .*Fridge 4$/);
  }
  expect(phone().at(-1)).toMatch(/^Over: .*\nStore 01: 12 of 12 normal/);
  expect(site.sent.map(({ state, count }) => `${state} ${count}`)).toEqual(['firing 12', 'resolved 12']);
  expect(await site.settle(site.service.history({ limit: 99 }))).toHaveLength(2);
});

it('gives programs the recovery of a device before it fires again', async () => {
  await site.add(WARM);
  for (const [temperature, count] of [
    [12, 12],
    [4, 1],
    [12, 1],
  ]) {
    send(temperature, fridges(1, count));
    await site.pass(5 * S);
  }
  expect(site.sent.map(({ state, count }) => `${state} ${count}`)).toEqual(['firing 12', 'resolved 1', 'firing 1']);
});

it("does not make a shop's all-clear wait for another shop's outage", async () => {
  const phone = await phoneOf('bo', 's01-*');
  await phoneOf('ada');
  const all = await open([1, 2], 3);
  await site.add({ ...WARM, contacts: ['ada', 'bo'] });
  for (const [minutes, devices] of [
    [12, all],
    [60, []],
    [1, fridges(1, 3)],
  ] as const)
    for (let minute = 0; minute < minutes; minute++) {
      send(4, [...devices]);
      await site.pass(MINUTE, 5 * S);
    }
  expect(phone().at(-1)).toMatch(/^Data again from 3 devices.*\nStore 01: 3 of 3 reporting/);
  expect(site.states).toEqual(['firing']);
});

it('sends what was collected when the leader dies', async () => {
  const phone = await phoneOf('ada');
  await site.add({ ...WARM, contacts: ['ada'] });
  for (const device of fridges(1, 8)) {
    send(12, [device]);
    await site.pass(S);
  }
  await site.kill('gateway-1');
  await site.pass(20 * S);
  expect(phone()).toEqual([
    expect.stringContaining('s01-1'),
    expect.stringContaining(fridges(1, 8).slice(1).join(', ')),
  ]);
});

it('reports a batch whose names do not fit in one KV value', async () => {
  const phone = await phoneOf('bo', 'own*');
  await phoneOf('ada');
  await site.add({ ...WARM, forMs: 5 * S, contacts: ['ada', 'bo'] });
  send(12, [...range(4_000).map((at) => `${'a'.repeat(58)}${at}`), 'own']);
  await site.pass(20 * S);
  expect(phone()).toEqual([expect.stringMatching(/^Alarm: warm \| own: /)]);
  expect(site.sent.reduce((sum, { count }) => sum + count, 0)).toBe(4_001);
});

it.each(firstOf([1, 2, 3, 4]))(
  'names each change within a minute, and a first alarm within 6 s (seed %i)',
  async (seed) => {
    const [random, phone] = [seededRandom(`groups-${seed}`), await phoneOf('ada')];
    const devices = range(3).flatMap((shop) => fridges(shop, 5));
    for (const device of devices) await site.label(device, { location: device.slice(0, 3) });
    await site.add({ ...WARM, contacts: ['ada'] });
    const [warm, changes] = [new Set<string>(), []];
    // Each device fires and recovers once, so that none is damped as flapping.
    for (const left = [...devices, ...devices]; left.length > 0;) {
      const [device] = left.splice(random.below(left.length), 1);
      const isFirst = ![...warm].some((other) => other.startsWith(device.slice(0, 3)));
      const isWarm = !warm.delete(device) && !!warm.add(device);
      changes.push({ device, isWarm, atMs: site.clock.wallMs(), withinMs: isFirst ? 6.5 * S : MINUTE });
      send(isWarm ? 12 : 4, [device]);
      await site.pass([500, 2 * S, 20 * S][random.below(3)]);
    }
    await site.pass(MINUTE);
    for (const { device, isWarm, atMs, withinMs } of changes) {
      const told = phone.messages().filter(({ text }) => text.includes(device));
      expect(told.map(({ title }) => title.startsWith('Alarm'))).toEqual([true, false]);
      expect(told[Number(!isWarm)].atMs - atMs, device).toBeLessThanOrEqual(withinMs);
    }
    expect(phone().length).toBeLessThan(changes.length);
  },
);

it("gives the site's contact the alarm of a device that no scope covers, and its recovery once one does", async () => {
  const [ada, bo] = [await phoneOf('ada'), await phoneOf('bo', 's01-*')];
  site.contact = 'ada';
  await site.add({ ...WARM, contacts: ['bo'], notifiesScopes: true });
  send(12, ['s01-1', 'stray']);
  await site.pass(5 * S);
  site.accounts.users.set('bo', { scope: { devices: ['*'], locations: [] } });
  send(4, ['s01-1', 'stray']);
  await site.pass(MINUTE);
  expect(ada()).toEqual([
    expect.stringMatching(/^Alarm: warm \(stray\)/),
    expect.stringMatching(/^Over: warm \(stray\)/),
  ]);
  expect(bo()[0]).toMatch(/^Alarm: warm \(s01-1\)/);
});

it("reports an alarm that reads a device outside its only user's scope as undelivered", async () => {
  const bo = await phoneOf('bo', 's01-*');
  await phoneOf('ada');
  site.contact = 'ada';
  send(0, ['outdoor']);
  await site.add({ when: 'temperature > temperature@outdoor + 5', device: 's01-*', notifiesScopes: true });
  send(12, ['s01-1']);
  await site.pass(2 * MINUTE);
  expect(bo()).toEqual([]);
  expect(site.service.engine.findings()).toMatchObject([{ code: 'ALERT_UNDELIVERED' }]);
});

it('leaves the devices that have recovered out of an alarm that was refused', async () => {
  const phone = await phoneOf('ada');
  await open([1], 12);
  await site.add({ ...WARM, contacts: ['ada'] });
  status = 403;
  send(12, fridges(1, 12));
  await site.pass(5 * S);
  status = 200;
  for (let minute = 0; minute < 17; minute++) {
    send(4, fridges(1, 11));
    send(12, ['s01-12']);
    await site.pass(MINUTE, 5 * S);
  }
  expect(phone().at(-1)).toMatch(/^Alarm.*\nStore 01: 1 of 12 too warm: Fridge 12$/s);
});

it('does not count a device whose alert is pending as normal', async () => {
  const phone = await phoneOf('ada');
  await open([1], 13);
  await site.add({ ...WARM, forMs: 30 * S, contacts: ['ada'] });
  send(12, fridges(1, 12));
  await site.pass(40 * S);
  send(25, ['s01-13']);
  send(4, fridges(1, 12));
  await site.pass(5 * S);
  expect(phone().at(-1)).toContain('Store 01: 12 of 13 normal (1 unknown)');
});

it('queues one reminder for a responsible person whose phone is unreachable', async () => {
  await phoneOf('bo', 's01-*');
  await site.add({ ...WARM, repeatMs: MINUTE, notifiesScopes: true });
  status = 503;
  for (let minute = 0; minute < 6; minute++) {
    send(12, ['s01-1']);
    await site.pass(MINUTE, S);
  }
  expect(site.service.engine.mirror.queue.size).toBe(1);
});

it('gives the alarm of a device that moves to those who become responsible, even while it is collected', async () => {
  const [ada, bo, cy] = [await phoneOf('ada'), await phoneOf('bo'), await phoneOf('cy')];
  for (const [at, name] of ['bo', 'cy'].entries())
    site.accounts.users.set(name, { scope: { devices: [], locations: [`Store 0${at + 1}`] } });
  site.contact = 'ada';
  await open([1], 3);
  await site.add({ ...WARM, notifiesScopes: true });
  for (const device of fridges(1, 3)) {
    send(12, [device]);
    await site.pass(2 * S);
  }
  await site.label('s01-2', { location: 'Store 02' });
  await site.label('s01-3', { location: '' });
  await site.pass(2 * MINUTE);
  const titles = [bo, cy, ada].map((phone) => phone.messages().map(({ title }) => title));
  expect(titles).toEqual([1, 2, 3].map((at) => [`Alarm: warm (Fridge ${at})`]));
  expect([site.sent.length, site.service.engine.findings()]).toEqual([3, []]);
});

it('drops a collected reminder once its alert is acknowledged', async () => {
  const phone = await phoneOf('ada');
  await site.add({ ...WARM, repeatMs: 20 * S, contacts: ['ada'] });
  send(12, ['a', 'b']);
  await site.pass(25 * S);
  await site.settle(site.service.acknowledge('warm', {}, 'ada'));
  await site.pass(MINUTE);
  expect(phone().filter((message) => message.startsWith('Reminder'))).toEqual([]);
  expect(site.sent.filter(({ reminder }) => reminder)).toHaveLength(2);
});
