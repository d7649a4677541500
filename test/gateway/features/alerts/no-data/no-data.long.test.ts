import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { alertRuleChangeSchema } from '../../../../../core/protocol/alerts/alert-rules.ts';
import { WebhookReceiver } from '../../../../support/webhook.ts';
import { Site } from '../site.ts';

const [S, MINUTE, HOUR, DAY] = [1_000, 60_000, 3_600_000, 86_400_000];
const WARM = 'temperature > -15';
let site: Site;
let phone: WebhookReceiver;

beforeEach(async () => {
  [site, phone] = await Promise.all([Site.start(), WebhookReceiver.start()]);
  // Stops the KV store's lease expiry timer, which would keep firing through months of virtual time. Alerts use no leases.
  site.store.stop();
});
afterEach(async () => {
  await Promise.all([site.stop(), phone.stop()]);
  expect(site.errors).toEqual([]);
});

const hook = (path = '') => ({ channel: 'webhook', url: phone.url + path }) as const;
const edit = (change) => site.settle(site.service.edit('rule', alertRuleChangeSchema.parse(change), 'ada'));
const ack = (request = {}) => site.settle(site.service.acknowledge('rule', request, 'ada'));
const codes = () => site.service.engine.findings().map(({ code }) => code);
const wait = (ms) => site.pass(ms, Math.max(2 * S, ms / 200));

async function report(devices: string, forMs = 30 * S, values: object = { temperature: -20 }, how = {}) {
  for (let ms = 0; ms < forMs; ms += 2 * S) {
    for (const device of devices.split(' ')) site.send(device, { ...values }, how);
    await site.pass(2 * S, S);
  }
}

/** Advances virtual time, a second at a time, until `isDone`. Polls in real time, since webhooks are real HTTP requests. */
async function until(isDone: () => boolean) {
  await expect.poll(() => site.pass(S).then(isDone), { interval: 1 }).toBe(true);
}
const delivered = () => until(() => site.service.engine.mirror.queue.size === 0);

describe('a phone gets no false all-clear', () => {
  const last = async () => {
    await delivered();
    const { headers, body } = phone.requests.at(-1)!;
    return `${headers['title']}\n${body}`;
  };
  beforeEach(async () => {
    await site.label('a', { location: 'Shop' });
    await site.add({ when: WARM, locations: ['Shop'], destinations: [{ ...hook(), format: 'ntfy' }] });
    await report('a', 30 * S, { temperature: -10 });
    await delivered();
  });

  it('when a dead sensor returns warm', async () => {
    await wait(5 * MINUTE);
    expect(await last()).toContain('No data from a for the alarm "rule"\n');
    await report('a', 30 * S, { temperature: 4 });
    expect(await last()).toMatch(/^Data again from a for the alarm "rule"\n.*\nStill firing: .* is 4 °C/);
    expect((await site.service.view()).active).toMatchObject([{ value: -10, currentValue: 4 }]);
  });

  it('when a warm sensor leaves the rule', async () => {
    await site.label('a', { location: 'Shop 1' });
    await until(() => phone.requests.length > 1);
    expect(phone.requests[1]?.headers).toMatchObject({ title: 'No longer watched: rule (a)', tags: 'warning' });
  });
});

it('does not list a warm device that has left a group as recovered', async () => {
  const names = [...'abcdefghijkl'];
  for (const name of names) await site.label(name, { location: 'Shop' });
  await site.add({ when: WARM, locations: ['Shop'], destinations: [hook()] });
  await report(names.join(' '), 30 * S, { temperature: -10 });
  await site.label('l', { location: 'Yard' });
  await report(names.slice(0, -1).join(' '), 30 * S);
  await delivered();
  const ends = phone.notifications.filter(({ state }) => state === 'resolved');
  expect(ends.filter(({ devices }) => devices.includes('l'))).toMatchObject([{ count: 1, isUnwatched: true }]);
  expect(ends.map(({ count }) => count).sort()).toEqual([1, 11]);
  expect(new Set(ends.map(({ id }) => id)).size).toBe(2);
});

describe('a dead sensor', () => {
  it.each([WARM, 'any temperature > -15', 'anomaly'])(
    'is reported within 5 minutes by a slow rule on %s, and so is its return',
    async (when) => {
      await site.add({ when, forMs: HOUR });
      await report('freezer fridge');
      await report('fridge', 5 * MINUTE);
      expect(site.sent).toMatchObject([{ state: 'firing', device: 'freezer', isMissing: true }]);
      expect(codes()).toEqual(['ALERT_NO_DATA']);
      await report('freezer fridge');
      expect(site.summaries).toEqual([
        expect.stringMatching(/^firing: freezer: no data for [34] min, so it is not watched$/),
        'resolved: freezer is reporting again',
      ]);
      expect(codes()).toEqual([]);
    },
  );

  it('is reported once across a failover, a restart and the loss of the quorum', async () => {
    await site.add({ when: WARM, repeatMs: 0 });
    await report('freezer');
    await site.kill('gateway-1');
    await site.kill('gateway-2');
    site.cutOff.add('gateway-2');
    site.boot('gateway-2');
    await wait(5 * MINUTE);
    expect(site.states).toEqual(['firing']);
    site.cutOff.clear();
    await site.pass(MINUTE);
    await wait(40 * DAY);
    expect(site.states).toEqual(['firing']);
  });

  it('is reported if it died just before the rule was added', async () => {
    await report('freezer');
    await site.add({ when: WARM });
    await wait(5 * MINUTE);
    expect(site.sent).toMatchObject([{ device: 'freezer', metric: 'temperature', isMissing: true }]);
  });

  it.each([{ rssi: 1 }, undefined])('is reported if only a comparison reads it, and it sends %j', async (rest) => {
    await site.add({ when: 'temperature > temperature@outside + 5', device: 'barn' });
    await report('barn outside');
    for (let turn = 0; turn < 75; turn++) {
      if (rest) site.send('outside', rest);
      await report('barn', 4 * S);
    }
    await report('barn outside');
    expect(site.sent).toMatchObject(
      ['firing', 'resolved'].map((state) => ({ state, device: 'outside', isMissing: true })),
    );
  });

  it('shares one message with those that die with it, without the passers-by', async () => {
    await site.add({ when: WARM, repeatMs: 0 });
    await report('car', 6 * S);
    await report('a b c d');
    await report('c d', 20 * S);
    site.report = { brokers: [{ id: 'broker-1', isUp: false }] };
    await wait(5 * MINUTE);
    await wait(3 * DAY);
    expect(site.summaries).toEqual(['firing: No data from 4 devices: a, b, c, d; Lattice cannot receive readings']);
  });

  it('reaches each destination through one rule', async () => {
    await site.add({
      name: 'cold',
      when: 'temperature < -30',
      severity: 'info',
      destinations: [hook('/a'), hook('/b')],
    });
    await site.add({ name: 'warm', when: WARM, destinations: [hook('/b'), hook('/c')] });
    await site.add({ name: 'quiet', when: 'silent', destinations: [hook('/c')] });
    await report('freezer');
    await wait(6 * MINUTE);
    await report('freezer');
    await delivered();
    expect(
      phone.notifications.map(({ rule, state }, at) => `${phone.requests[at]?.path.at(-1)} ${rule} ${state}`).sort(),
    ).toEqual(['a cold', 'b warm', 'c quiet'].flatMap((each) => [`${each} firing`, `${each} resolved`]));
  });

  it('is reported after all if the silent rule that it waited for is removed', async () => {
    await site.add({ when: WARM, destinations: [hook()] });
    await site.add({ name: 'quiet', when: 'silent', forMs: HOUR, destinations: [hook()] });
    await report('freezer');
    await wait(6 * MINUTE);
    await site.settle(site.service.remove('quiet', 'ada'));
    await wait(MINUTE);
    await delivered();
    expect(phone.notifications).toMatchObject([{ rule: 'rule', state: 'firing' }]);
  });

  it('does not hide an excursion in its backlog', async () => {
    await site.add({ when: WARM });
    await report('freezer');
    await wait(HOUR);
    for (let age = 50; age >= 0; age -= 10)
      site.send('freezer', { temperature: age > 20 ? 3 : -20 }, { ageMs: age * MINUTE });
    await report('freezer');
    expect(site.sent.slice(1)).toMatchObject([{ isMissing: true }, { isPast: true, value: 3 }]);
  });
});

it("does not count a clock step, or the site's downtime, as silence", async () => {
  await site.add({ when: WARM });
  await report('freezer');
  site.stepClock(5 * HOUR);
  await wait(2 * MINUTE);
  await report('freezer');
  site.report = { lastRanMs: site.clock.wallMs(), upMs: 150 * S };
  await wait(DAY);
  expect(site.sent).toEqual([]);
});

it.each([{ when: WARM }, { when: 'silent', forMs: 90 * S }])(
  'gives 8,000 devices four minutes to reconnect after a start, for the rule %j [full]',
  async (rule) => {
    const fleet = Array.from({ length: 8_000 }, (_, number) => `d${number}`);
    const send = (devices) => {
      for (const device of devices) site.send(device, { temperature: -20 });
    };
    for (const device of fleet) site.silentAfterMs.set(device, 3 * MINUTE);
    site.send('d1', { temperature: -20 }, { waitedMs: 10 * MINUTE });
    send(fleet.filter((device) => device !== 'd1'));
    await site.add({ ...rule, device: 'd*' });
    const startMs = site.clock.wallMs();
    site.report = {
      lastRanMs: startMs,
      get upMs() {
        return site.clock.wallMs() - startMs;
      },
    };
    await site.pass(234 * S, 100);
    // Only the device that was overdue before the outage.
    expect(site.sent).toMatchObject([{ state: 'firing', device: 'd1' }]);
    send(fleet.slice(2));
    await site.pass(80 * S, 100);
    expect(site.sent.slice(1)).toMatchObject([{ state: 'firing', device: 'd0' }]);
  },
);

it('reports a door that sends on change only once it is offline', async () => {
  await site.add({ when: 'open == true', device: 'door' });
  site.send('door', { open: false });
  await wait(100 * DAY);
  site.offlineMs.set('door', site.clock.wallMs());
  await wait(2 * MINUTE);
  expect(site.sent).toEqual([]);
  await wait(3 * MINUTE);
  site.offlineMs.clear();
  await wait(MINUTE);
  expect(site.summaries).toEqual([expect.stringContaining('offline'), 'resolved: door is reporting again']);
  site.offlineMs.set('door', site.clock.wallMs());
  await wait(5 * MINUTE);
  expect(site.states).toEqual(['firing', 'resolved', 'firing']);
});

it('reports one absent device among those that a rule names', async () => {
  await site.add({ when: 'leak == true', devices: ['a', 'b'] });
  site.send('a', { leak: false });
  await wait(2 * HOUR);
  site.send('b', { leak: false });
  await wait(MINUTE);
  expect(site.sent).toMatchObject(['firing', 'resolved'].map((state) => ({ state, device: 'b', isMissing: true })));
});

it('can put away a slow sensor that last reported over a day ago', async () => {
  site.send('pond', { temperature: -20 });
  await wait(DAY);
  await site.add({ when: WARM });
  site.send('pond', { temperature: -20 });
  await wait(25 * HOUR);
  await site.settle(site.service.setAway('pond', true, 'ada'));
  await wait(DAY);
  expect(site.sent).toEqual([]);
});

it('fires on the reading with which a device returns from being put away', async () => {
  await site.add({ when: 'leak == true', forMs: MINUTE });
  site.send('cellar', { leak: false });
  await site.settle(site.service.setAway('cellar', true, 'ada'));
  await wait(10 * DAY);
  site.send('cellar', { leak: true });
  await wait(5 * MINUTE);
  expect(site.states).toEqual(['firing']);
});

it.each([
  ['an error text', { temperature: 'E42' }, {}, 'unavailable'],
  ['only old backfills', { temperature: -20 }, { isBackfill: true, ageMs: 90 * S }, 'too late'],
])('reports a sensor that sends %s', async (_, values, how, cause) => {
  await site.add({ when: WARM });
  await report('freezer');
  await report('freezer', 10 * MINUTE, values, how);
  expect(site.summaries).toEqual([expect.stringContaining(cause)]);
});

it('reports a metric of any name that is missing since a restart', async () => {
  await site.add({ when: 'probe7 > 5' });
  await report('tank', 30 * S, { rssi: 1, probe7: 2 });
  await site.kill('gateway-1');
  await report('tank', 12 * MINUTE, { rssi: 1 });
  expect(site.sent).toMatchObject([{ metric: 'probe7', isMissing: true }]);
});

it('leaves a device alone while it is put away, and watches it again when it returns', async () => {
  await site.add({ when: WARM });
  await site.add({ name: 'quiet', when: 'silent' });
  await report('pool', 30 * S, { temperature: 20 });
  await site.settle(site.service.setAway('pool', true, 'ada'));
  await report('pool', 30 * S, { temperature: 20 });
  await wait(180 * DAY);
  expect(site.summaries.slice(1)).toEqual(['resolved: pool was put away']);
  await report('pool');
  expect((await site.service.view()).away).toBeUndefined();
  await wait(6 * MINUTE);
  expect(site.sent.slice(2)).toMatchObject([{ isMissing: true }, { rule: 'quiet' }]);
});

describe('a rule that loses a device', () => {
  beforeEach(async () => {
    for (const device of 'ab') await site.label(device, { location: 'Shop' });
    await site.add({ when: WARM, locations: ['Shop'] });
    await report('a b');
  });

  it.each([
    ['it moves back', () => site.label('a', { location: 'Shop' }), 'a (Shop) is watched again'],
    ['the rule follows', () => edit({ locations: ['Shop', 'Shop 1'] }), 'a (Shop 1) is watched again'],
    ['a user accepts that', ack, 'a (Shop 1) is no longer watched'],
  ])('to another location says so, until %s', async (_, end, text) => {
    await site.label('a', { location: 'Shop 1' });
    await report('a b', 2 * MINUTE);
    expect(site.summaries).toEqual([
      'firing: a (Shop 1) is no longer watched by this rule: the location has changed. Correct the location or the rule; acknowledging accepts the move',
    ]);
    await end();
    await report('a b', 2 * MINUTE);
    expect(site.summaries.slice(1)).toEqual([`resolved: ${text}`]);
  });

  it('is quiet if a rule of the new location takes over', async () => {
    await site.add({ name: 'cellar', when: WARM, locations: ['Cellar'] });
    await site.label('a', { location: 'Cellar' });
    await report('a b', 2 * MINUTE);
    expect(site.sent).toEqual([]);
  });

  it('says when the last one is removed', async () => {
    site.devices.delete('a');
    await report('b', 5 * MINUTE);
    site.devices.delete('b');
    await wait(2 * MINUTE);
    expect(site.sent).toMatchObject([
      { device: 'site', isMissing: true, summary: expect.stringContaining('no device') },
    ]);
    expect((await site.service.view(() => true)).active).toEqual([]);
    await report('b');
    expect(site.states).toEqual(['firing', 'resolved']);
  });
});

it('gives a new rule an hour to find a device, and a rule for all batteries any time', async () => {
  await site.add({ when: WARM, device: 'frezer' });
  await site.add({ name: 'batteries', when: 'battery low' });
  await wait(50 * MINUTE);
  expect(site.sent).toEqual([]);
  await wait(DAY);
  expect(site.sent).toMatchObject([{ rule: 'rule', isMissing: true }]);
});

describe('a wrong device clock', () => {
  it.each([2 * MINUTE, 6 * MINUTE, HOUR, 400 * DAY])('that falls %i ms behind changes nothing', async (ageMs) => {
    await site.add({ when: WARM });
    await wait(50 * MINUTE);
    await report('freezer');
    await report('freezer', 20 * S, { temperature: 0 }, { ageMs });
    expect(site.states).toEqual(['firing']);
    await report('freezer', 6 * MINUTE, { temperature: -20 }, { ageMs });
    expect(site.states).toEqual(['firing', 'resolved']);
  });

  it('that has stopped changes nothing', async () => {
    await site.add({ when: WARM });
    for (let step = 0; step < 10; step++)
      await report('freezer', 2 * S, { temperature: step }, { ageMs: DAY + step * 2 * S });
    expect(site.states).toEqual(['firing']);
  });

  it('delays the first reading by a minute, in case it begins a backlog', async () => {
    await site.add({ when: 'leak == true' });
    site.send('cellar', { leak: true }, { ageMs: HOUR });
    await wait(70 * S);
    expect(site.states).toEqual(['firing']);
  });
});

describe('a firing alert', () => {
  it.each([503, 302, 429])('is delivered once after 10 days of HTTP %i, with the present value', async (status) => {
    let accepted = 0;
    site.silentAfterMs.set('freezer', 2 * DAY);
    phone.respond = (response) => void response.writeHead(status).end();
    await site.add({ when: 'temperature > -15', destinations: [hook()] });
    site.send('freezer', { temperature: -14 });
    for (let hours = 0; hours < 240; hours += 12) {
      const { length } = phone.requests;
      await site.pass(12 * HOUR, 4 * HOUR);
      site.send('freezer', { temperature: 4 });
      await expect
        .poll(() => site.pass(MINUTE, MINUTE).then(() => phone.requests.length), { interval: 1 })
        .toBeGreaterThan(length);
    }
    await site.pass(3 * S);
    expect(codes()).toEqual(['ALERT_UNDELIVERED']);
    phone.respond = (response) => void response.end(String(accepted++));
    await delivered();
    expect(accepted).toBe(1);
    const summary = 'freezer: Temperature is 4 °C, above -15 °C';
    expect(phone.notifications.at(-1)).toMatchObject({ state: 'firing', value: -14, currentValue: 4, summary });
    expect((await site.service.view(undefined, 'metric')).active).toMatchObject([{ text: summary }]);
  });

  it('that its destination rejects does not hold up the next', async () => {
    phone.respond = (response) => void response.writeHead(phone.notifications.at(-1)?.device === 'a' ? 400 : 200).end();
    await site.add({ when: WARM, destinations: [hook()] });
    for (const device of 'ab') await report(device, 2 * S, { temperature: 0 });
    await until(() => phone.notifications.some(({ device }) => device === 'b'));
    expect(site.service.engine.status()?.deliveries.failed).toBe(1);
  });

  describe('with reminders', () => {
    const followUps = () =>
      site.sent.flatMap(({ reminder, escalatedTo }) => (reminder || escalatedTo ? { reminder, escalatedTo } : []));
    const BOTH = { reminder: 1, escalatedTo: ['owner'] };
    beforeEach(async () => {
      await site.settle(
        site.service.setup.add({ name: 'owner', destination: hook() }, { username: 'ada', role: 'operator' }),
      );
      await site.add({ when: WARM, repeatMs: 2 * MINUTE, escalations: [{ afterMs: 2 * MINUTE, contact: 'owner' }] });
    });

    it('escalates in one message when it fires for good after flapping, an acknowledgement and a recovery', async () => {
      for (const temperature of [0, -20, 0]) await report('freezer', 10 * S, { temperature });
      await ack();
      await report('freezer', 10 * S);
      await report('freezer', 3 * MINUTE, { temperature: 0 });
      await delivered();
      expect(followUps()).toEqual([BOTH]);
      expect(phone.notifications).toMatchObject([BOTH]);
    });

    it('starts over when its acknowledgement expires', async () => {
      expect((await site.service.rules())[0]?.ackForMs).toBe(4 * HOUR);
      await edit({ ackForMs: 5 * MINUTE });
      await report('freezer', 3 * MINUTE, { temperature: 0 });
      await ack();
      await report('freezer', 8 * MINUTE, { temperature: 7 });
      expect(site.summaries[2]).toBe(
        'firing: freezer: Temperature is 7 °C, above -15 °C. The acknowledgement has expired',
      );
      await ack({ forMs: 0 });
      await report('freezer', 8 * MINUTE, { temperature: 7 });
      expect(followUps()).toEqual([BOTH, BOTH]);
    });
  });
});

it('says when nobody checks some shards', async () => {
  await site.add({ when: WARM });
  site.report = { currentShards: [1] };
  await report('freezer', MINUTE);
  expect(site.service.engine.findings()).toMatchObject([{ reason: expect.stringContaining('not being checked') }]);
});
