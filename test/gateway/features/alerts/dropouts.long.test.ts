import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { firstOf } from '../../../support/tier.ts';
import { WebhookReceiver } from '../../../support/webhook.ts';
import { Site } from './site.ts';

const [S, MINUTE, HOUR, DAY] = [1_000, 60_000, 3_600_000, 86_400_000];
const WARM = 'temperature > 8';
let site: Site;
let phone: WebhookReceiver;
let readings: number;

beforeEach(async () => {
  [site, phone] = await Promise.all([Site.start(), WebhookReceiver.start()]);
  site.store.stop();
  readings = 0;
});
afterEach(async () => {
  await Promise.all([site.stop(), phone.stop()]);
  expect(site.errors).toEqual([]);
});

const cold = () => ({ temperature: 4 + (++readings % 7) / 10 });
const wait = (ms) => site.pass(ms, Math.max(MINUTE, ms / 100));
const news = () => site.sent.splice(0).map(({ summary }) => summary);
const like = (...patterns) => patterns.map((pattern) => expect.stringMatching(pattern));

/** The devices report in turn, each every `intervalMs`. */
async function report(devices: string, forMs: number, values: () => object = cold, intervalMs = 10 * MINUTE) {
  const names = devices.split(' ');
  for (let ms = 0; ms < forMs; ms += intervalMs)
    for (const device of names) {
      site.send(device, { ...values() });
      await site.pass(intervalMs / names.length, intervalMs / 2);
    }
}

describe('a sensor that keeps dropping out', () => {
  beforeEach(async () => {
    await site.add({ when: WARM });
    for (let outage = 0; outage < 5; outage++) {
      await report('room', 2 * HOUR);
      await wait(HOUR);
    }
    await report('room', HOUR);
    expect(news()).toEqual(like(/no data for 3\d min/, /reporting again$/, /keeps dropping out/));
  });

  it('gets a message in each silence of 4 hours, and an all-clear after a steady day, also across a failover', async () => {
    await site.kill('gateway-1');
    await wait(3 * HOUR);
    expect(news()).toEqual([]);
    await wait(45 * MINUTE);
    expect(news()).toEqual(like(/no data for 4 h/));
    await wait(10 * DAY);
    expect(news()).toEqual(like(/after 24 h/, /after 48 h/, /after 96 h/, /after 192 h/));
    await report('room', HOUR);
    await wait(3 * HOUR);
    expect(news()).toEqual([]);
    await wait(45 * MINUTE);
    expect(news()).toEqual(like(/no data for 4 h/));
    await report('room', 23 * HOUR);
    expect(news()).toEqual([]);
    await report('room', 2 * HOUR);
    expect(news()).toEqual(like(/reporting again.*steady for a day/));
    expect((await site.service.view()).active).toEqual([]);
  });

  it('still raises its alarm, and reports a failed probe', async () => {
    await report('room', HOUR, () => ({ temperature: 12 }));
    await report('room', HOUR);
    await report('room', HOUR, () => ({ temperature: null }));
    expect(news()).toEqual(like(/above 8/, /is back at/, /probe may have failed/));
  });

  it('is not called steady after a day in which the site was off', async () => {
    site.report = { lastRanMs: site.clock.wallMs(), upMs: 150 * S };
    for (const name of ['gateway-2', 'gateway-1']) await site.kill(name);
    await wait(26 * HOUR);
    for (const name of ['gateway-1', 'gateway-2']) site.boot(name);
    await report('room', MINUTE, cold, 2 * S);
    expect(news()).toEqual([]);
  });

  it("keeps its notice of a long silence through the site's own downtime", async () => {
    await wait(2 * HOUR);
    site.report = { lastRanMs: site.clock.wallMs(), upMs: 150 * S };
    for (const name of ['gateway-2', 'gateway-1']) await site.kill(name);
    await wait(26 * HOUR);
    for (const name of ['gateway-1', 'gateway-2']) site.boot(name);
    await site.pass(MINUTE);
    await report('room', HOUR);
    expect(news()).toEqual([]);
    site.report = {};
    await wait(25 * HOUR);
    expect(news()).toEqual(like(/no data for 4 h/));
  });

  it('is shown as such', async () => {
    const { active } = await site.service.view(undefined, 'metric');
    expect(active).toMatchObject([{ isFlapping: true, text: 'room keeps dropping out, and is reporting now' }]);
  });

  it.each([
    ['put away', () => site.settle(site.service.setAway('room', true, 'ada'))],
    ['removed', () => site.devices.delete('room')],
  ])('gets no all-clear once it is %s', async (word, act) => {
    await act();
    await report('other', 2 * DAY);
    expect(news()).toEqual([`room was ${word}`]);
  });

  it.each([-30 * DAY, 30 * DAY])('is not called steady after a clock step of %i ms', async (byMs) => {
    site.stepClock(byMs);
    await site.pass(MINUTE);
    await report('room', HOUR);
    expect(news()).toEqual([]);
    await report('room', DAY);
    expect(news()).toEqual(like(/steady/));
  });
});

/** The second night is reported as a dropout, and again as a long silence. */
const EVERY_NIGHT = ['firing', 'resolved', ...Array(7).fill('firing')];

it.each(
  firstOf([
    ['a cold room', WARM, cold, EVERY_NIGHT],
    ['a cold room with a power meter', WARM, () => ({ ...cold(), power: 80 }), EVERY_NIGHT],
    ['a tank with a pump', 'tank_level < 1', () => ({ tank_level: 50, power: 80 }), EVERY_NIGHT],
    ['an inverter', 'power > 9000', () => ({ power: 80 + readings++ }), ['firing', 'resolved', 'firing', 'resolved']],
    [
      'an inverter with a thermometer',
      WARM,
      () => ({ ...cold(), power: 80, yield_day: 1 }),
      ['firing', 'resolved', 'firing', 'resolved'],
    ],
  ]),
)('the silent nights of %s, under %s', async (_, when, values, states) => {
  await site.add({ when });
  for (let day = 0; day < 7; day++) {
    await report('a', 14 * HOUR, values);
    await wait(10 * HOUR);
  }
  expect(site.states).toEqual(states);
  await wait(7 * HOUR);
  expect(site.states.slice(states.length)).toEqual(states === EVERY_NIGHT ? [] : ['firing']);
});

it.each([
  ['set', () => site.silentAfterMs.set('a', 9 * HOUR), 9 * HOUR],
  ['declared', () => Object.assign(site.devices.get('a')!, { meta: { reportIntervalMs: 2 * HOUR } }), 3.5 * HOUR],
])('waits for a limit that is %s, even while the device is offline', async (source, act, limitMs) => {
  await site.add({ when: WARM });
  await report('a', HOUR);
  act();
  site.offlineMs.set('a', site.clock.wallMs());
  expect(site.limitsOf('a').whole).toMatchObject({ source, limitMs });
  await wait(limitMs - 11 * MINUTE);
  expect(site.states).toEqual([]);
  await wait(6 * MINUTE);
  expect(site.states).toEqual(['firing']);
});

it('never counts a car that passes each day as part of the site, but does a radio sensor that stays', async () => {
  await site.add({ when: WARM });
  await report('car shed room', 10 * MINUTE);
  for (const name of ['car', 'shed']) site.devices.get(name)!.input = 'rtl_433';
  await site.kill('gateway-1');
  for (let visit = 0; visit < 4; visit++) {
    await report('car shed room', HOUR);
    await report('shed room', 11 * HOUR);
  }
  await report('room', 4 * HOUR);
  expect(site.sent).toMatchObject([{ device: 'shed' }]);
});

describe('sensors that go quiet together', () => {
  const NAMES = 'zigbee.a zigbee.b zigbee.c zigbee.d zigbee.e';
  const delivered = () =>
    expect.poll(() => site.pass(S).then(() => site.service.engine.mirror.queue.size), { interval: 1 }).toBe(0);

  it.each([
    ['one rule', ['*'], false],
    ['a rule each', NAMES.split(' '), false],
    ['a rule each, and a contact', NAMES.split(' '), true],
  ])('are one incident that names their bridge, under %s', async (_, devices, hasContact) => {
    const [ntfy, json] = ['ntfy', 'json'].map((format) => ({
      channel: 'webhook',
      url: `${phone.url}/${format}`,
      format,
    }));
    await site.settle(
      site.service.setup.add({ name: 'owner', destination: ntfy }, { username: 'ada', role: 'operator' }),
    );
    const audience = hasContact ? { contacts: ['owner'], destinations: [json] } : { destinations: [ntfy, json] };
    for (const [at, device] of devices.entries())
      await site.add({ name: `rule-${at}`, when: WARM, device, ...audience });
    await site.label('zigbee', { label: 'Hall stick' });
    await report(NAMES, 2 * HOUR);
    await wait(HOUR);
    await delivered();
    await report(NAMES, 20 * MINUTE);
    await delivered();
    const { read, parsed } = Object.groupBy(phone.requests, ({ path }) => (path.endsWith('ntfy') ? 'read' : 'parsed'));
    expect(read.map(({ headers }) => headers['title'])).toEqual(
      like(/^No data from 5 devices/, /^Data again from 5 devices/),
    );
    expect(read[0].body).toContain('They all report through Hall stick');
    expect(parsed).toHaveLength(2 * devices.length);
  });

  it('do not include one that keeps reporting', async () => {
    await site.add({ when: WARM });
    await report('a b c', 2 * HOUR);
    await report('c', 2 * HOUR);
    expect(news()).toEqual(['No data from 2 devices: a, b']);
  });
});

describe('a 15-minute sensor that crosses its limit every hour', () => {
  const send = (forMs, next) => report('room', forMs, () => ({ temperature: next() }), 15 * MINUTE);
  beforeEach(async () => {
    await site.add({ when: WARM, repeatMs: 0 });
    await send(DAY, () => (++readings % 4 ? 7 : 9));
    await send(6 * HOUR, () => (++readings % 4 ? 7.9 : 9));
    await send(HOUR, () => 7);
    expect(news()).toEqual(like(/above/, /back at/, /is flapping/));
  });

  it.each([[[9, 9]], [[9, 9, 9, 9, 9, 9, 9]], [[30]], [[9, 10]]])('reports the breach %j', async (values) => {
    for (const value of values) await send(15 * MINUTE, () => value);
    expect(news()).toEqual(like(/still firing/));
  });

  it.each([null, -45])('gets no all-clear while its probe sends %j', async (value) => {
    await send(DAY, () => value);
    expect(news()).toEqual(like(/probe/));
  });

  it('keeps a silence, and reports a breach that outlasts it', async () => {
    await site.settle(site.service.silence('rule', { forMs: HOUR }, 'ada'));
    await send(45 * MINUTE, () => 30);
    expect(news()).toEqual([]);
    await send(HOUR, () => 30);
    expect(news()).toEqual(like(/still firing/));
  });

  it('gets its all-clear only from a reading', async () => {
    await wait(2 * DAY);
    expect(news()).toEqual(like(/no data/));
    await send(HOUR, () => 7);
    expect(news().sort()).toEqual(like(/reporting again/, /back at/));
  });
});

it('reports a dead device to a phone that only knows of its missing humidity', async () => {
  const destinations = [{ channel: 'webhook', url: phone.url }];
  await site.add({ name: 'damp', when: 'humidity > 90', destinations });
  await site.add({ name: 'warm', when: WARM, destinations });
  await report('room', HOUR, () => ({ ...cold(), humidity: 50 }));
  await report('room', HOUR);
  await wait(HOUR);
  await expect
    .poll(() => site.pass(S).then(() => phone.notifications.map(({ rule }) => rule).sort()))
    .toEqual(['damp', 'warm']);
});

it.each([
  ['pressure', 0],
  ['fridge', 0],
  ['battery_voltage', 12.5],
])('misses a lone periodic %s that ends at %d', async (metric, last) => {
  await site.add({ when: `${metric} > 99` });
  await report('a', 40 * MINUTE, () => ({ [metric]: ++readings < 40 ? 12 + readings / 100 : last }), MINUTE);
  await wait(10 * MINUTE);
  expect(news()).toEqual(like(/no data/));
});

it('ends the dropouts of a sensor that was only set to a longer interval', async () => {
  await site.add({ when: WARM });
  await report('a', 10 * MINUTE, cold, 10 * S);
  for (let at = 0; at < 6; at++) {
    site.send('a', cold());
    await wait(10 * MINUTE);
  }
  expect(news().at(-1)).toBe('a is reporting within its new limit');
  expect((await site.service.view()).active).toEqual([]);
});

it('leaves room for an alarm in an external KV store, after a mass outage', async () => {
  site.hasExternalKv = true;
  for (const name of ['gateway-2', 'gateway-1']) await site.kill(name);
  site.boot('gateway-1');
  await site.add({ when: WARM, device: 'room-*' });
  for (let round = 0; round < 5; round++) {
    for (let at = 0; at < 2_100; at++) site.send(`room-${at}`, cold());
    await wait(MINUTE);
  }
  await wait(HOUR);
  expect(site.service.engine.mirror.states.get('rule')?.active).toBe(2_000);
  await report('room-new', MINUTE, () => ({ temperature: 12 }), 2 * S);
  expect(news()).toContainEqual(expect.stringContaining('above 8'));
});

it.each([85, null])('sends no all-clear for a silent sensor that returns with %s', async (temperature) => {
  await site.add({ when: 'temperature < 2' });
  await report('room', 2 * HOUR);
  await wait(HOUR);
  site.send('room', { temperature });
  await site.pass(MINUTE);
  await report('room', HOUR, () => ({ temperature }));
  expect(news()).toEqual(like(/no data/, /probe/));
  await report('room', HOUR);
  expect(site.states).toEqual(['resolved']);
});

it("reminds of a slow sensor's flapping alert only once a breach has lasted the rule's duration", async () => {
  await site.add({ when: WARM, forMs: 20 * MINUTE, repeatMs: 2 * HOUR });
  const send = async (temperature, count) => report('room', count * 15 * MINUTE, () => ({ temperature }), 15 * MINUTE);
  for (const count of [8, 2, 6, 2, 30]) await send(count === 2 ? 9 : 7, count);
  expect(news()).toEqual(like(/above/, /back at/, /is flapping/));
  await send(9, 1);
  await send(7, 1);
  expect(news()).toEqual([]);
  await send(9, 2);
  expect(site.states).toEqual(['firing']);
});
