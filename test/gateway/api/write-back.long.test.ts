import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import '../../../core/operations/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import { COLLECTIONS } from '../../../gateway/features/collections.ts';
import { CLIENT, startProvider } from '../../dashboards/support/oidc-provider.ts';
import { eventually } from '../../support/eventually.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { WebhookReceiver } from '../../support/webhook.ts';

const SECRET = 'never-shown';
const [HOOK, HOOK_2] = [1, 2].map((at) => `http://127.0.0.1:1/${SECRET}-${at}`);
const webhook = (url = HOOK) => ({ channel: 'webhook', url });
const DEVICE = '/devices/home/fridge';
const CODEC = 'function decodeUplink(input) { return { data: { level: input.bytes[0] } }; }';
const READ_ONLY =
  /^(id|revision|state|createdAtMs|addedMs|sinceMs|invitedUntilMs|warning.*|isUnmatched|reason(Fact)?|error|sendingSinceMs|calls|failures?|paused|unreachable)$/;

let [staging, production]: TestNode[] = [];
let provider: Awaited<ReturnType<typeof startProvider>>;

interface Row {
  /** The collection's name, and what sets the row apart. */
  title: string;
  write: string;
  /** A request that creates the record on the first site, and further requests that complete it. */
  body: object | (() => object);
  more?: [string, object][];
  read: string;
  pick?: (response) => object;
  /** The field that another site asks for, and the addition that gives it. */
  secret?: [string, object];
  /** Writing the same values again is audited. */
  isAudited?: boolean;
}
const named = (name: string, key?: string) => (all) => (key ? all[key] : all).find((each) => each.name === name);
const metric = (name: string) => ({
  write: `${DEVICE}/metrics`,
  read: '/device-metrics?device=fridge',
  pick: (all) => all.flatMap(({ value, raw, problem, ...each }) => (each.metric === name ? each : []))[0],
});
const rule = (name: string, body: object) => ({
  write: '/alerts/rules',
  body: { name, ...body },
  read: '/alerts/rules',
  pick: named(name),
});
const automation = (name: string, body: object) => ({
  write: '/automations',
  body: { name, when: 'temperature > 30', devices: ['fridge'], ...body },
  read: '/automations',
  pick: named(name, 'automations'),
});
const input = (topic: string, body: object, read = '/inputs') => ({
  write: '/inputs/add',
  body: { rule: { topic, ...body } },
  read,
  pick: ({ rules }) => rules.find((each) => each.rule.topic === topic),
});
const mail = { host: '127.0.0.1', port: 1, security: 'tls', username: 'ann' };
const address = { service: 'email', to: ['ann@farm.example'] };

/** In an order in which a record's references exist before it. */
const ROWS: Row[] = [
  {
    title: 'label',
    write: `${DEVICE}/label`,
    body: { label: 'Fridge', location: 'Store 01', attributes: { type: 'freezer', max: -15 } },
    read: '/device-labels?attributes=true',
    pick: ({ labels, attributes }) => ({
      ...new Map(labels).get('fridge'),
      attributes: new Map(attributes).get('fridge'),
    }),
    isAudited: true,
  },
  {
    title: 'services for contacts',
    write: '/alerts/services',
    body: { ntfy: `http://ann:${SECRET}@127.0.0.1:1`, mail: { ...mail, password: SECRET }, allowsStaff: true },
    read: '/alerts/services',
    secret: ['ntfy', { ntfy: `http://ann:${SECRET}@127.0.0.1:1`, mail: { ...mail, password: SECRET } }],
  },
  {
    title: 'contact',
    write: '/alerts/contacts',
    body: { name: 'ann', address },
    read: '/alerts',
    pick: named('ann', 'contacts'),
    secret: ['destination', { address }],
  },
  { title: 'alert rule: defaults', ...rule('warm', { when: 'any temperature > 8' }) },
  { title: 'alert rule: nodes', ...rule('down', { when: 'node down' }) },
  {
    title: 'alert rule: until',
    ...rule('hot', { when: 'temperature > 40', until: 'temperature < 35', device: 'fr*' }),
  },
  { title: 'alert rule: terms alone', ...rule('quiet', { when: 'silent', where: ['type=freezer'] }) },
  {
    title: 'alert rule: every setting',
    ...rule('thaw', {
      when: 'temperature > @max',
      label: 'Thawing',
      forMs: 60_000,
      hysteresis: 2,
      devices: ['fr*', 'cold-*'],
      exclude: ['fr-9'],
      locations: ['Store 01'],
      where: ['type=freezer', 'firmware!=1.*'],
      severity: 'warning',
      contacts: ['ann'],
      notifiesScopes: true,
      repeatMs: 600_000,
      ackForMs: 0,
      escalations: [{ afterMs: 60_000, contact: 'ann' }],
    }),
    more: [
      ['/alerts/rules/thaw/silence', { forMs: 3_600_000, where: ['type=freezer'], reason: 'Defrosting' }],
      ['/alerts/rules/thaw/silence', { between: '06:00-06:30', days: ['mon'], device: 'fr*', location: 'Store 01' }],
    ],
  },
  {
    title: 'alert rule: webhooks',
    ...rule('hooked', { when: 'battery low', destinations: [webhook(), webhook(HOOK_2)] }),
    secret: ['destinations', { destinations: [webhook(), webhook(HOOK_2)] }],
  },
  {
    title: 'alert rule: a silence',
    write: '/alerts/rules/warm/silence',
    body: { forMs: 3_600_000, device: 'fr*', location: 'Store 01', where: ['type=freezer'] },
    read: '/alerts/rules',
    pick: (all) => named('warm')(all).silences[0],
  },
  {
    title: 'heartbeat',
    write: '/alerts/heartbeat',
    body: { url: HOOK, intervalMs: 600_000 },
    read: '/alerts/heartbeat',
    secret: ['url', { url: HOOK }],
  },
  {
    title: 'automation: paused',
    ...automation('fan', {
      label: 'Fan',
      between: ['06:00-22:00'],
      onEnter: ['publish "fan 1/set" ON', 'shadow fridge {"a":1}'],
    }),
    more: [['/automations/fan/pause', {}]],
  },
  {
    title: 'automation: a webhook',
    ...automation('call', { onLeave: [`webhook ${HOOK}`] }),
    secret: ['onLeave', { onLeave: [`webhook ${HOOK}`] }],
  },
  {
    title: 'site setting',
    write: '/settings',
    body: { timeZone: 'Europe/Berlin', publicUrl: 'http://127.0.0.1:1', allowedOrigins: ['https://app.example'] },
    read: '/settings',
  },
  {
    title: 'board',
    write: '/boards',
    body: {
      name: 'Cold',
      units: 'us',
      item: { kind: 'tile', device: 'fridge' },
      pins: [{ item: { kind: 'chart', device: 'fridge', metric: 'temperature' } }],
    },
    read: '/boards',
    pick: named('Cold', 'boards'),
  },
  {
    title: 'note',
    write: '/notes',
    body: { device: 'fridge', text: 'Serviced', at: '2026-01-02T03:04:05Z' },
    read: '/notes?device=fridge',
    pick: (all) => all.at(-1),
  },
  {
    title: 'meter role',
    write: '/meters',
    body: { device: 'fridge', metric: 'energy', role: 'grid' },
    read: '/meters',
    pick: ({ meters }) => meters[0],
    isAudited: true,
  },
  {
    title: 'price',
    write: '/prices',
    body: {
      quantity: 'electricity',
      from: '2026-01-01',
      amount: 0.3,
      currency: 'EUR',
      rates: [{ from: '22:00', to: '06:00', amount: 0.2 }],
      standing: { amount: 1, per: 'day' },
    },
    read: '/prices',
    pick: ({ prices }) => prices[0],
    isAudited: true,
  },
  {
    title: 'monthly e-mail',
    write: '/data/report-mails',
    body: { contact: 'ann', device: 'fridge', metric: 'temperature', max: 8 },
    read: '/data/report-mails',
    pick: (all) => all[0],
  },
  {
    title: 'sign-on group',
    write: '/sso',
    body: () => ({
      issuer: provider.issuer,
      clientId: CLIENT.client_id,
      clientSecret: SECRET,
      name: 'Farm',
      groupsClaim: 'groups',
    }),
    more: [['/sso/allow', { group: 'growers', role: 'staff', scope: { locations: ['Store 01'] } }]],
    read: '/sso',
    secret: ['clientSecret', { clientSecret: SECRET }],
  },
  {
    title: 'invitation',
    write: '/invitations',
    body: { username: 'bob', role: 'reader' },
    read: '/users',
    pick: (all) => all.find(({ username }) => username === 'bob'),
  },
  {
    title: 'user',
    write: '/users',
    body: { username: 'maria', role: 'staff', scope: { locations: ['Store 01'] } },
    read: '/users',
    pick: (all) => all.find(({ username }) => username === 'maria'),
  },
  {
    title: 'metric: calibrated',
    ...metric('temperature'),
    body: { metric: 'temperature', offset: -0.7, max: 80, label: 'Air' },
  },
  {
    title: 'metric: computed',
    ...metric('twice'),
    body: { metric: 'twice', formula: 'temperature * 2', label: 'Twice' },
  },
  { title: 'input rule', ...input('barn/{device}/{metric}', {}) },
  {
    title: 'input rule: a codec',
    ...input('soil/{device}', { codec: CODEC }),
    secret: ['codec', { rule: { topic: 'soil/{device}', format: 'codec', codec: CODEC } }],
  },
  { title: 'input rule: with its source', ...input('well/{device}', { codec: CODEC }, '/inputs/sources') },
];

/** Collections that have no record to write back, and why. */
const EXEMPT = {
  profile: 'the round trip of a site file writes it back',
  consumer: 'a position in the readings, which no user declares',
  deployment: 'a rollout or a profile makes it',
  secret: 'write-only',
  'device that is put away': 'a list of names, each of which is set by its path',
  'confirmed unit': "a list that follows from a device's metric setting with `all`",
  session: 'a credential',
  'install token': 'a credential',
  'enrolment token': 'a credential',
  'enrolment request': 'a Pi makes it',
  'recovery code': 'a credential',
  'connected site': 'a credential',
};

/** The schema of each kind of record. The others have no revision, since a write adds a record or names only what it changes. */
const SCHEMAS = {
  'alert rule': 'AlertRule',
  automation: 'Automation',
  board: 'Board',
  contact: 'Contact',
  heartbeat: 'Heartbeat',
  'input rule': 'AddedInputRule',
  'meter role': 'Meter',
  metric: 'Metric',
  'monthly e-mail': 'ReportMail',
  price: 'Price',
  'services for contacts': 'ContactServices',
  'sign-on group': 'SignOn',
  'site setting': 'SiteSettings',
};
const UNREVISED = ['label', 'alert rule: a silence', 'note', 'invitation', 'user'];
const { schemas } = z.toJSONSchema(z.globalRegistry, { unrepresentable: 'any' });

function configurationOf(title: string, record: object): object {
  const { properties } = schemas[SCHEMAS[title.replace(/:.*/, '')]];
  return Object.fromEntries(Object.entries(record).filter(([key]) => !properties[key].readOnly));
}

async function call(site: TestNode, path: string, body?: object) {
  const { gateways, username, password } = site.endpoints;
  const response = await fetch(gateways[0].http + path, {
    headers: { authorization: `Basic ${btoa(`${username}:${password}`)}`, 'content-type': 'application/json' },
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
  });
  const text = await response.text();
  expect(text).not.toContain(SECRET);
  if (!response.ok) throw new Error(`${response.status} ${text}`);
  return JSON.parse(text);
}
const settingsOf = (record) =>
  JSON.parse(JSON.stringify(record), (key, value) =>
    READ_ONLY.test(key) && value !== 'Defrosting' ? undefined : value,
  );
const lastAudited = async (site: TestNode): Promise<string | undefined> =>
  (await site.cli('audit list --json')).trim().split('\n').at(-1);

beforeAll(async () => {
  provider = await startProvider('http://127.0.0.1:1/login/sso/callback', {});
  staging = await TestNode.start();
  production = await TestNode.start();
  for (const site of [staging, production]) {
    await site.cli('device add fridge');
    await site.cli('pub mesh/v1/home/fridge/state {"temperature":-20,"energy":5}');
    await eventually(() => call(site, DEVICE));
  }
});
afterAll(() => Promise.all([staging?.destroy(), production?.destroy(), provider?.stop()]));

it('has a row for every collection', () => {
  const covered = [...ROWS.map(({ title }) => title.replace(/:.*/, '')), ...Object.keys(EXEMPT)];
  expect(COLLECTIONS.map(({ name }) => name).filter((name) => !covered.includes(name))).toEqual([]);
});

it.each(ROWS)('writes back what it reads: $title', async (row) => {
  const { write, body, more = [], pick = (all) => all, secret, isAudited } = row;
  const read = async (site: TestNode) => pick(await call(site, row.read));
  await call(staging, write, typeof body === 'function' ? body() : body);
  for (const [path, each] of more) await call(staging, path, each);
  const [record, audited] = [await read(staging), await lastAudited(staging)];
  expect(record).toBeDefined();

  await call(staging, write, record);
  expect(settingsOf(await read(staging))).toEqual(settingsOf(record));
  if (!isAudited) expect(await lastAudited(staging)).toBe(audited);
  await expect(call(staging, write, { ...record, lable: 'x' })).rejects.toThrow(/^400 .*lable/);

  if (secret) await expect(call(production, write, record)).rejects.toThrow(new RegExp(`^400 .*${secret[0]}: `));
  await call(production, write, { ...record, ...secret?.[1] });
  expect(settingsOf(await read(production))).toEqual(settingsOf(record));
  if (UNREVISED.includes(row.title)) return;

  const [here, there] = await Promise.all([staging, production].map(read)).then((all) =>
    all.map((each) => each.heartbeat ?? each),
  );
  const { revision } = record.heartbeat ?? record;
  expect(here.revision).toBe(revision);
  expect(configurationOf(row.title, there)).toEqual(configurationOf(row.title, here));
  const again = {
    ...(typeof body === 'function' ? body() : body),
    ...(/^(alert rule|automation|board|contact)/.test(row.title) && { replace: true }),
  };
  await expect(call(staging, `${write}?revision=0`, again)).rejects.toThrow(/^412 .*RECORD_CHANGED/);
  await expect(call(staging, `${write}?revision=0`, record)).rejects.toThrow(/^412 .*RECORD_CHANGED/);
  await call(staging, `${write}?revision=${revision}`, record);
  await call(staging, `${write}?revision=${revision}`, again);
});

it('lets only one of several writes that name the same revision through', async () => {
  const { revision } = await call(staging, '/alerts/rules', { name: 'race', when: 'temperature > 90' });
  const edits = [1, 2, 3].map((at) => call(staging, `/alerts/rules/race?revision=${revision}`, { forMs: at * 1_000 }));
  expect((await Promise.allSettled(edits)).filter(({ status }) => status === 'fulfilled')).toHaveLength(1);
  await expect(call(staging, `/alerts/rules/race/test?revision=${revision}`, {})).rejects.toThrow(/^400 .*revision/);
  await staging.cli('alert remove race');
});

it('does not bring back an ended silence with a write that names a revision', async () => {
  await call(staging, '/alerts/rules', { name: 'muted', when: 'temperature > 90' });
  const record = await call(staging, '/alerts/rules/muted/silence', { forMs: 3_600_000 });
  await callGateways(staging.endpoints, ALERTS.unsilence, { params: record });
  const edited = { ...record, forMs: 9_000, replace: true };
  expect(await call(staging, `/alerts/rules?revision=${record.revision}`, edited)).toMatchObject({
    forMs: 9_000,
    silences: [],
  });
  await staging.cli('alert remove muted');
});

it('asks for `replace`, not for another read, if a board has the named revision', async () => {
  const board = named('Cold', 'boards')(await call(staging, '/boards'));
  const write = call(staging, `/boards?revision=${board.revision}`, { ...board, units: 'metric' });
  await expect(write).rejects.toThrow('A board named Cold exists');
});

it('refuses a malformed board as invalid', async () => {
  await expect(call(staging, '/boards', { name: 7 })).rejects.toThrow(/^400 .*"BOARD_INVALID".*name/);
});

it("keeps a contact's revision when the site's services change", async () => {
  const revisionOf = async () => named('ann', 'contacts')(await call(staging, '/alerts')).revision;
  const before = await revisionOf();
  await call(staging, '/alerts/services', { allowsStaff: false });
  expect(await revisionOf()).toBe(before);
});

it("keeps each of a rule's webhooks through an edit", async () => {
  const receiver = await WebhookReceiver.start();
  onTestFinished(() => receiver.stop());
  const destinations = ['a', 'b'].map((end) => webhook(receiver.url + end));
  const record = await call(staging, '/alerts/rules', { name: 'two', when: 'temperature > 90', destinations });
  await expect(call(staging, '/alerts/rules', { ...record, forMs: 9_000 })).rejects.toThrow('ALERT_RULE_EXISTS');
  expect(await call(staging, '/alerts/rules', { ...record, forMs: 9_000, replace: true })).toMatchObject({
    forMs: 9_000,
  });
  await call(staging, '/alerts/rules/two/test', {});
  expect(receiver.requests.map(({ path }) => path.at(-1)).sort()).toEqual(['a', 'b']);
  const one = { ...record, destinations: record.destinations.slice(1), replace: true };
  await call(staging, '/alerts/rules', one);
  await call(staging, '/alerts/rules/two/test', {});
  expect(receiver.requests.slice(2).map(({ path }) => path.at(-1))).toEqual(['b']);
  await staging.cli('alert remove two');
});
