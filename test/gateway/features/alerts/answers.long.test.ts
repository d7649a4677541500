import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import type { Sees } from '../../../../core/auth/index.ts';
import { type AlertAckRequest, alertRuleChangeSchema } from '../../../../core/protocol/alerts/alert-rules.ts';
import { WebhookReceiver } from '../../../support/webhook.ts';
import { Site } from './site.ts';

const S = 1_000;
const WARM = 'temperature > -15';
const ESCALATING = { when: WARM, escalations: [{ afterMs: 30 * S, contact: 'owner' }] };
let site: Site;
let owner: WebhookReceiver;

const contact = (url: string, replace = false) =>
  site.settle(
    site.service.setup.add(
      { name: 'owner', destination: { channel: 'webhook', url }, replace },
      { username: 'ada', role: 'operator' },
    ),
  );
const ack = (request: AlertAckRequest = {}, sees?: Sees, rule = 'rule') =>
  site.settle(site.service.acknowledge(rule, request, 'ada', sees));
const view = (sees?: Sees) => site.settle(site.service.view(sees));
const history = (sees?: Sees) => site.settle(site.service.history({ limit: 100 }, sees));
const kinds = (sent = site.sent): string[] =>
  sent.map(({ state, escalatedTo, reminder }) =>
    escalatedTo ? 'escalated' : reminder ? `reminder ${reminder}` : state,
  );

async function report(temperature: number, thenMs = 2 * S, devices = ['freezer']): Promise<void> {
  for (const device of devices) site.send(device, { temperature });
  await site.pass(thenMs);
}

/** Waits for real HTTP requests, with next to no virtual time passing. */
async function until(isDone = () => site.service.engine.mirror.queue.size === 0): Promise<void> {
  while (!isDone()) await site.pass(0.01);
}

beforeEach(async () => {
  [site, owner] = [await Site.start(), await WebhookReceiver.start()];
  await contact(owner.url);
});

afterEach(async () => {
  await site.stop();
  await owner.stop();
  expect(site.errors).toEqual([]);
});

describe('an unacknowledged alert', () => {
  it('reminds, and escalates once across a failover; the contact then gets the rest', async () => {
    site.publicUrl = 'https://farm.example/lattice';
    await site.add({ ...ESCALATING, repeatMs: 20 * S, severity: 'warning' });
    await report(0, 35 * S);
    await until();
    await site.kill('gateway-1');
    await site.pass(15 * S);
    await report(-20);
    await until();
    expect(kinds()).toEqual(['firing', 'reminder 1', 'escalated', 'reminder 2', 'resolved']);
    expect(kinds(owner.notifications)).toEqual(['escalated', 'reminder 2', 'resolved']);
    expect(owner.notifications[0]).toMatchObject({ severity: 'warning', url: `${site.publicUrl}/alerts/rule` });
    expect(await history()).toMatchObject([{ state: 'resolved' }, { escalatedTo: ['owner'] }, { state: 'firing' }]);
    expect([site.service.engine.mirror.events.size, site.points.length]).toEqual([3, 2]);
  });

  it('escalates without a quorum, when it cannot be acknowledged, and not again afterwards', async () => {
    await site.add(ESCALATING);
    await report(0);
    site.cutOff.add('gateway-1').add('gateway-2');
    await expect(ack()).rejects.toMatchObject({ code: 'COORDINATION_UNAVAILABLE' });
    await site.pass(40 * S);
    await until();
    expect(kinds(owner.notifications)).toEqual(['escalated']);
    site.cutOff.clear();
    await site.pass(30 * S);
    await report(-20);
    await until();
    expect(kinds(owner.notifications)).toEqual(['escalated', 'resolved']);
  });

  it.each([86_400 * S, -86_400 * S])(
    'neither escalates early nor stays quiet after a clock step of %d ms',
    async (byMs) => {
      await site.add(ESCALATING);
      await report(0);
      site.stepClock(byMs);
      await site.pass(10 * S);
      expect(kinds()).toEqual(['firing']);
      await site.pass(25 * S);
      expect(kinds()).toEqual(['firing', 'escalated']);
    },
  );

  it('escalates to a contact that an edit puts in a step that has passed', async () => {
    const destination = { channel: 'webhook', url: owner.url } as const;
    await site.settle(site.service.setup.add({ name: 'deputy', destination }, { username: 'ada', role: 'operator' }));
    await site.add(ESCALATING);
    await report(0, 35 * S);
    const escalations = [{ afterMs: 30 * S, contact: 'deputy' }];
    await site.settle(site.service.edit('rule', alertRuleChangeSchema.parse({ escalations }), 'ada'));
    await site.pass(5 * S);
    expect(site.sent.flatMap(({ escalatedTo = [] }) => escalatedTo)).toEqual(['owner', 'deputy']);
  });

  it.each([
    [20, 0],
    [60, 1],
  ])('that was missed and lasted %d s escalates %d times', async (lastedS, times) => {
    await site.add(ESCALATING);
    site.stepClock(7_200 * S);
    await site.pass(S);
    site.send('freezer', { temperature: 0 }, { waitedMs: (1_800 + lastedS) * S });
    site.send('freezer', { temperature: -20 }, { waitedMs: 1_800 * S });
    await site.pass(10 * S);
    await until();
    expect(site.sent).toMatchObject([{ isPast: true }]);
    expect(owner.notifications).toHaveLength(times);
  });

  it('queues no reminders for a destination that is down', async () => {
    await site.add({ when: WARM, repeatMs: 10 * S });
    site.isBrokerUp = false;
    await report(0, 60 * S);
    expect((await view()).deliveries.queued).toBe(1);
  });
});

describe('an acknowledgement', () => {
  it('is not trusted after a restart without a quorum, and returns with the quorum', async () => {
    await site.add({ when: WARM, escalations: [{ afterMs: 60 * S, contact: 'owner' }] });
    await report(0);
    await ack();
    await site.pass(10 * S);
    for (const name of ['gateway-2', 'gateway-1']) await site.kill(name);
    site.cutOff.add('gateway-1');
    site.boot('gateway-1');
    await report(0, 70 * S);
    await until();
    expect(owner.notifications).toMatchObject([{ summary: expect.stringContaining('Not acknowledged after 1 min') }]);
    site.cutOff.clear();
    await site.pass(30 * S);
    expect((await view()).active).toMatchObject([{ ack: { by: 'ada' } }]);
  });

  it('outlasts a restart and a rename, stays in the history, and covers only its firing', async () => {
    await site.add(ESCALATING);
    await expect(ack()).rejects.toMatchObject({ code: 'ALERT_NOT_FIRING' });
    await report(0);
    const { firedAtMs } = (await view()).active[0]!;
    const given = { by: 'ada', comment: 'On my way', atMs: Math.floor(site.clock.wallMs()) };
    await site.settle(site.serviceOf('gateway-2').acknowledge('rule', { comment: given.comment, firedAtMs }, 'ada'));
    await site.kill('gateway-1');
    site.boot('gateway-1');
    site.edits = [{ kind: 'rename', from: 'freezer', to: 'chest', names: [], atMs: site.clock.wallMs() } as never];
    await site.pass(2 * S);
    await report(0, 60 * S, ['chest']);
    expect((await view()).active).toMatchObject([
      { device: 'chest', ack: { ...given, atMs: expect.closeTo(given.atMs, -2) } },
    ]);
    await report(-20, 2 * S, ['chest']);
    expect(kinds()).toEqual(['firing', 'resolved']);
    expect((await history())[1]).toMatchObject({
      ack: { by: 'ada' },
      summary: 'chest: acknowledged by ada: On my way',
    });
    await report(0, 2 * S, ['chest']);
    await expect(ack({ firedAtMs })).rejects.toMatchObject({ code: 'ALERT_NOT_FIRING' });
    await site.pass(32 * S);
    expect(kinds().at(-1)).toBe('escalated');
  });

  it('of part of a group leaves the rest to escalate together', async () => {
    await site.add(ESCALATING);
    await report(
      0,
      2 * S,
      Array.from({ length: 300 }, (_, at) => `${at < 250 ? 'a' : 'b'}${at}`),
    );
    expect((await ack({ device: 'a*' })).devices).toHaveLength(250);
    await site.pass(32 * S);
    expect(site.sent).toMatchObject([{ count: 300 }, { count: 50, escalatedTo: ['owner'] }]);
  });
});

describe('a contact', () => {
  it('must exist, cannot be removed while in use, and is stored encrypted', async () => {
    await expect(site.add({ when: WARM, contacts: ['ownr'] })).rejects.toMatchObject({ code: 'ALERT_CONTACT_UNKNOWN' });
    await expect(contact(owner.url)).rejects.toMatchObject({ code: 'ALERT_CONTACT_CONFLICT' });
    await site.add({ ...ESCALATING, repeatMs: 60 * S });
    const edit = (change: object) => site.settle(site.service.edit('rule', alertRuleChangeSchema.parse(change), 'ada'));
    const remove = () => site.settle(site.service.contacts.remove('owner', 'ada'));
    expect(await edit({ repeatMs: null })).toMatchObject({ ...ESCALATING, repeatMs: undefined });
    await expect(remove()).rejects.toThrow('still notify owner: rule');
    expect((await view()).contacts).toEqual([
      { name: 'owner', label: 'json 127.0.0.1', rules: ['rule'], revision: expect.any(String) },
    ]);
    expect(JSON.stringify(await site.group.range({ prefix: 'lattice/' }))).not.toContain('s3cr3t');
    await edit({ escalations: [] });
    await remove();
    expect((await view()).contacts).toEqual([]);
  });

  it('is left alone for its Retry-After by all rules, and then reached at its corrected URL', async () => {
    const corrected = await WebhookReceiver.start();
    onTestFinished(() => corrected.stop());
    owner.respond = (response) => void response.writeHead(429, { 'retry-after': '120' }).end();
    for (const name of ['a', 'b']) await site.add({ name, when: WARM, contacts: ['owner'] });
    await report(0);
    await until(() => site.service.engine.mirror.head.retried > 0);
    await site.pass(110 * S);
    await contact(corrected.url, true);
    await site.pass(15 * S);
    await until();
    expect([owner.states, corrected.states]).toEqual([['firing'], ['firing', 'firing']]);
  });
});

it('notifies after a recurring silence, and counts the escalation from then, despite an earlier ack', async () => {
  site.timeZone = 'Asia/Kolkata';
  site.stepClock(Date.parse('2031-01-01T06:00:00+05:30') - site.clock.wallMs());
  await site.add(ESCALATING);
  await site.settle(site.service.silence('rule', { between: '06:00-06:01', device: 'old' }, 'ada'));
  await site.moveDevice('old', 'freezer');
  await site.settle(site.service.unsilence('rule', 'ada'));
  await report(0, 55 * S);
  await ack();
  expect(kinds()).toEqual([]);
  await site.pass(25 * S);
  expect(kinds()).toEqual(['firing']);
  await site.pass(15 * S);
  expect(kinds()).toEqual(['firing', 'escalated']);
  expect(await site.settle(site.service.unsilence('rule', 'ada', { between: '06:00-06:01' }))).not.toHaveProperty(
    'recurringSilences',
  );
});

it('lets a scoped user see, acknowledge and silence only their own devices', async () => {
  const sees: Sees = (device, metric) => device === 'freezer' && !metric?.includes('hidden');
  await site.add({ when: WARM, devices: ['freezer', 'hidden*'], exclude: ['hidden-x'] });
  await site.add({ name: 'hidden-only', when: WARM, device: 'hidden1' });
  await site.add({ name: 'remote', when: 'temperature >= temperature@hidden1', device: 'freezer' });
  await site.add({ name: 'probes', when: 'any humidity > 1' });
  await site.add({ name: 'combined', when: 'any humidity > 1 and temperature > -99' });
  await site.add({ name: 'disk', when: 'disk > 10%' });
  site.send('freezer', { 'hidden.humidity': 50 });
  await report(0, 3 * S, [...Array.from({ length: 12 }, (_, at) => `hidden${at}`), 'freezer']);
  await site.settle(site.service.silence('rule', { forMs: 60 * S, device: 'hidden2' }, 'boss'));

  expect(await ack({}, sees)).toEqual({ when: WARM, devices: ['freezer'] });
  await expect(ack({}, sees, 'probes')).rejects.toMatchObject({ code: 'ALERT_NOT_FIRING' });
  for (const rule of ['hidden-only', 'remote', 'combined', 'disk', 'absent']) {
    await expect(ack({}, sees, rule)).rejects.toMatchObject({ code: 'ALERT_RULE_UNKNOWN' });
    await expect(site.settle(site.service.silence(rule, { forMs: S }, 'ada', sees))).rejects.toThrow('of yours');
  }
  const silenced = async () => (await view()).active.flatMap((each) => (each.isSilenced ? each.device : [])).sort();
  const shown = [await site.settle(site.service.silence('rule', { forMs: 60 * S }, 'ada', sees))];
  expect(await silenced()).toEqual(['freezer', 'hidden2']);
  shown.push(await site.settle(site.service.unsilence('rule', 'ada', {}, sees)));
  expect(await silenced()).toEqual(['hidden2']);

  await site.settle(site.service.remove('remote', 'boss'));
  expect((await view(sees)).active).toMatchObject([{ rule: 'rule', device: 'freezer' }]);
  expect(await history(sees)).toMatchObject([{ ack: { by: 'ada' } }, { count: 1, summary: `freezer: ${WARM}` }]);
  const chart = await site.settle(site.service.ofMetric({ device: 'freezer', metric: 'temperature' }, sees));
  expect(JSON.stringify([shown, chart, await view(sees), await history(sees)])).not.toMatch(/hidden|remote/);
});

it.each(['restarts', 'stays down'])("reports a brief breach beyond a rule's limit if its gateway %s", async (fate) => {
  await site.add(ESCALATING);
  site.service.engine.mirror.isFull = () => true;
  await report(0, S);
  await report(-20, S);
  await site.kill('gateway-1');
  if (fate === 'restarts') site.boot('gateway-1');
  await site.pass(70 * S);
  expect(site.sent).toMatchObject([{ state: 'firing', devices: ['freezer'] }, { state: 'resolved' }]);
  expect(site.service.engine.mirror.overflows.size).toBe(0);
  await until();
  expect(owner.states).toEqual(['firing', 'resolved']);
});

it.each([
  ['just under a day', { hours: 23, everyHours: 23, times: 2 }, 1],
  ['each night', { hours: 10, everyHours: 24, times: 4 }, 1],
  ['that overlap', { hours: 10, everyHours: 1, times: 4 }, 0],
  ['days apart', { hours: 23, everyHours: 48, times: 2 }, 0],
])('adds up silences by staff: %s', async (_, { hours, everyHours, times }, notices) => {
  await site.add({ when: WARM, contacts: ['owner'] });
  for (let count = 0; count < times; count++) {
    if (count > 0) site.stepClock(everyHours * 3_600 * S);
    await site.settle(site.service.silence('rule', { forMs: hours * 3_600 * S }, 'ben', undefined, true));
    await site.pass(S);
    await until();
  }
  expect(owner.requests.filter(({ body }) => body.includes('makes a day or more'))).toHaveLength(notices);
});

it('gives no all-clear while another probe of the device is firing', async () => {
  const destinations = [{ channel: 'webhook', format: 'ntfy', url: owner.url } as const];
  await site.add({ when: 'any temperature > -15', label: 'freezer is too warm', destinations });
  for (const [top, bottom] of [
    [0, 0],
    [-20, 0],
    [-20, -20],
  ] as const) {
    site.send('freezer', { temperature_1: top, temperature_2: bottom });
    await site.pass(60 * S);
    await until();
  }
  expect(owner.requests.slice(-2)).toMatchObject([
    { headers: { title: 'Partly over: freezer is too warm' }, body: expect.stringContaining('Still firing') },
    { headers: { title: 'freezer is no longer too warm' } },
  ]);
});
