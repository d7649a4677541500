/*
 * Makes each change of devices and users through the command line, the console's server and the API, each on names with its own prefix.
 * All three must get the same result, leave the same accounts and devices, and write the same audit entries.
 */

import assert from 'node:assert';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { loadEndpoints, saveEndpoints } from '../../core/site/local-mesh/index.ts';
import { type ConsoleSession, logIn } from '../dashboards/support/session.ts';
import { GATEWAY_OPERATIONS } from '../docs/reference/gateway-routes.ts';
import { auditEntries, direct } from '../gateway/features/tokens/support.ts';
import { eventually } from '../support/eventually.ts';
import { freePort } from '../support/free-port.ts';
import { TestCommand, type TestNode, TestSite } from '../support/in-process/index.ts';

/**
 * A command line, in which `+` is a space within an argument, and the requests that do the same, as `METHOD PATH BODY`. In both, `$` is the
 * interface's prefix, `DIR` a folder, and `URL` a server of JSON.
 */
type Change = [command: string, ...requests: string[]];
type Step = Change | { change: Change; fails: string };

const DEVICE = '/devices/home';
const HASH = `$6$${btoa('twelve bytes')}$${btoa('x'.repeat(64))}`;
const IMPORTED = '"rows":[{"device":"$-listed","kind":"tasmota","location":"Shed"}]';

const add = (name: string): Change => [`device add ${name}`, `POST ${DEVICE}/${name} {}`];
const remove = (name: string): Change => [`device remove ${name} --yes`, `DELETE ${DEVICE}/${name}`];
const rotate = (name: string): Change => [`device rotate ${name}`, `POST ${DEVICE}/${name}/rotate {}`];
const acl = (name: string): Change => [
  `device acl ${name} --subscribe news`,
  `POST ${DEVICE}/${name}/acl {"subscribe":["news"]}`,
];
const label = (name: string): Change => [
  `device set ${name} --label Pump`,
  `POST ${DEVICE}/${name}/label {"label":"Pump"}`,
];
const moveAll = (pattern: string, location = 'Barn'): Change => [
  `device set ${pattern} --location ${location} --yes`,
  `POST /device-selection/label {"where":["name=${pattern}"],"change":{"location":"${location}"}}`,
];
const removeAll = (pattern: string): Change => [
  `device remove ${pattern} --yes`,
  `POST /device-selection/remove {"pattern":"${pattern}"}`,
];
const refused = (fails: string, ...changes: Change[]): Step[] => changes.map((change) => ({ change, fails }));
const changesOf = (name: string): Change[] => [
  label(name),
  acl(name),
  rotate(name),
  [`device rotate ${name}* --yes --logins DIR/logins.csv`, `POST /device-passwords {"devices":["${name}"]}`],
  moveAll(`${name}*`),
];

/** They run in this order, and the listings are compared after each. */
const SCENARIOS: Record<string, Step[]> = {
  'new devices': [
    ...['$-pump', '$-worn', '$-fresh', '$-gone'].map(add),
    ['device add $-plug --kind tasmota', `POST ${DEVICE}/$-plug {"kind":"tasmota"}`],
    ['device add $+room', 'POST /device-names {"label":"$ room"}', `POST ${DEVICE}/$-room {}`],
    ['device add $-meter --poll URL', `POST ${DEVICE}/$-meter/polling {"kind":"http","url":"URL"}`],
    ['device add $-pi --kind pi', `POST ${DEVICE}/$-pi/install-line {}`],
    [
      'device import DIR/$.csv --logins DIR/logins.csv',
      `POST /device-rows {${IMPORTED},"loginsOnly":true}`,
      `POST /device-rows {${IMPORTED}}`,
    ],
    ...refused('ACCOUNT_EXISTS', add('$-pump'), add('$-PUMP'), add('operator')),
  ],
  changes: [
    ...changesOf('$-plug'),
    ['device set $-meter --every 1m', `POST ${DEVICE}/$-meter/poll-settings {"everyMs":60000}`],
    ['device set $-meter --away', `POST ${DEVICE}/$-meter/away {"isAway":true}`],
    [
      'device lock-out $-room* --issued-since 4000000000 --yes',
      'POST /device-selection/lock-out {"pattern":"$-room*","issuedSince":4000000000}',
    ],
    ['device lock-out $-room* --undo --yes', 'POST /device-selection/lock-out {"pattern":"$-room*","undo":true}'],
    ...refused(
      'ACCOUNT_NOT_FOUND',
      label('$-none'),
      acl('$-none'),
      rotate('$-none'),
      remove('$-none'),
      removeAll('$-none*'),
    ),
  ],
  'a rename': [
    ['device rename $-pump $-well', `POST ${DEVICE}/$-pump/rename {"to":"$-well"}`],
    ...changesOf('$-well'),
    ...refused('ACCOUNT_EXISTS', add('$-well'), add('$-pump')),
    ...refused('ACCOUNT_NOT_FOUND', remove('$-pump')),
  ],
  'a replacement': [
    ['device merge $-worn $-fresh --keep old --yes', `POST ${DEVICE}/$-worn/merge {"to":"$-fresh","keep":"old"}`],
    ...changesOf('$-worn'),
    moveAll('$-*'),
  ],
  removals: [
    remove('$-gone'),
    ...refused('ACCOUNT_NOT_FOUND', label('$-gone'), acl('$-gone'), rotate('$-gone')),
    add('$-gone'),
    remove('$-well'),
    removeAll('$-worn*'),
    moveAll('$-*', 'Yard'),
  ],
  users: [
    [
      'user add $-ada --role staff --device $-*',
      'POST /users {"username":"$-ada","role":"staff","scope":{"devices":["$-*"]}}',
    ],
    ['user set $-ada --role reader --all-devices', 'POST /users/$-ada {"role":"reader"}'],
    ['user acl $-ada --publish news', 'POST /users/$-ada/acl {"publish":["news"]}'],
    ['user passwd $-ada', 'POST /users/$-ada/password {}'],
    ['user import DIR/$.passwd', `POST /user-imports {"users":[{"username":"$-old","passwordHash":"HASH"}]}`],
    ['user invite $-guest --role staff', 'POST /invitations {"username":"$-guest","role":"staff"}'],
    ['user invite $-guest --withdraw', 'DELETE /invitations/$-guest'],
    ...refused('ACCOUNT_EXISTS', ['user add $-plug', 'POST /users {"username":"$-plug"}'], add('$-ada')),
  ],
  'a removed user': [
    ['user remove $-ada --yes', 'DELETE /users/$-ada'],
    ...refused('ACCOUNT_NOT_FOUND', ['user remove $-ada --yes', 'DELETE /users/$-ada']),
  ],
};

/** The operations on devices and users that change something and have no row, by the reason. */
const WITHOUT_ROW: Record<string, string[]> = {
  "change the caller's own login, and have no command or take a password only in the console": [
    'POST /account',
    'POST /account/own',
    'POST /account/password',
    'POST /account/recover',
    'POST /account/recovery-code',
  ],
  'act on a connected device, and change no account or listing': [
    'POST /devices/:site/:device/call',
    'POST /devices/:site/:device/setup',
    'POST /devices/:site/:device/switch',
  ],
  'are called by a Pi': ['POST /pi/:login/:token'],
  'only read or derive': [
    'POST /devices/:site/:device/polling/preview',
    'POST /v1/admin/device-certificates',
    'POST /v1/admin/device-passwords',
  ],
  'take no name, so one site cannot tell the interfaces apart': ['POST /simulated-devices/remove'],
};

/** Values that differ between two runs of a change, wherever they occur. */
const VARYING =
  /^(password|token|settings|line|url|path|id|poll|metrics|revision|issue|via|.*(Ms|At|Issue|Since)|passwordHash|revocations)$/;
const PREFIXES = ['cli', 'web', 'api'] as const;
type Prefix = (typeof PREFIXES)[number];
type Outcome = { code?: string; body?: object };

const sensor = createServer((_request, response) => response.end('{"temperature":21}'));
let site: TestSite;
let node: TestNode;
let session: ConsoleSession;

beforeAll(async () => {
  [site] = await Promise.all([TestSite.start(), once(sensor.listen(0, '127.0.0.1'), 'listening')]);
  node = site.node;
  session = await logIn(node, { username: 'operator', password: node.endpoints.password });
  for (const prefix of PREFIXES) {
    writeFileSync(join(node.dataDir, `${prefix}.csv`), `device,kind,location\n${prefix}-listed,tasmota,Shed\n`);
    writeFileSync(join(node.dataDir, `${prefix}.passwd`), `${prefix}-old:${HASH}\n`);
  }
});
afterAll(async () => {
  sensor.close();
  await site?.destroy();
});

const filled = (text: string, prefix: Prefix): string =>
  text
    .replaceAll('$', prefix)
    .replaceAll('HASH', () => HASH)
    .replaceAll('DIR', node.dataDir)
    .replaceAll('URL', `http://127.0.0.1:${(sensor.address() as AddressInfo).port}/`);

/** A value without what varies, and with `$` for the prefix. */
const neutral = (value: unknown, prefix: Prefix) =>
  JSON.parse(
    JSON.stringify(value ?? null, (key, each) => (VARYING.test(key) ? undefined : each)).replace(
      new RegExp(`\\b${prefix}(?=[- ])`, 'g'),
      '$$',
    ),
  );

const operationOf = (request: string) =>
  GATEWAY_OPERATIONS.find(({ name }) => new RegExp(`^${name.replace(/:\w+/g, '[^/ ]+')}( |$)`).test(request));
const changeOf = (step: Step): Change => (Array.isArray(step) ? step : step.change);
const get = async (path: string) => (await direct(node, node.endpoints, `GET ${path}`)).body;

/** Advances the site's clock until the work is done, since a new password waits for the next second. */
async function done<T>(work: Promise<T>): Promise<T> {
  let hasEnded = false;
  work.finally(() => (hasEnded = true)).catch(() => {});
  await eventually(() => assert(hasEnded));
  return work;
}

async function command(line: string): Promise<Outcome> {
  const words = line.split(' ').map((word) => word.replaceAll('+', ' '));
  const { code, stdout, stderr } = await new TestCommand([...words, '--json', '--data', node.dataDir]).ended;
  return code === 0
    ? { body: JSON.parse(stdout) }
    : { code: /\b[A-Z][A-Z_]{4,}\b/.exec(stderr + stdout)?.[0] ?? stderr };
}

async function send(prefix: Prefix, request: string): Promise<Outcome> {
  const [, method = '', path = '', json] = /^(\S+) (\S+)(?: (.*))?$/.exec(filled(request, prefix)) ?? [];
  const given = json && JSON.parse(json);
  const forwarded = prefix === 'web' ? await session.send(method, `/api/gateway${path}`, given) : undefined;
  // The console refuses some operations. The API then stands in for it, so that the next steps find the same accounts.
  const isRefused = forwarded && !operationOf(request)?.console;
  if (isRefused) expect(forwarded.status, request).toBe(403);
  const { status, body } =
    forwarded && !isRefused ? forwarded : await direct(node, node.endpoints, `${method} ${path}`, given);
  return status === 200 ? { body } : { code: body.code };
}

async function perform(prefix: Prefix, [line, ...requests]: Change): Promise<Outcome> {
  let outcome = prefix === 'cli' ? await command(filled(line, prefix)) : {};
  for (const request of prefix === 'cli' ? [] : requests) outcome = await send(prefix, request);
  if (/^device (rename|merge)/.test(line))
    await eventually(async () => expect(JSON.stringify(await get('/data/edits'))).not.toContain('"running"'));
  return outcome;
}

async function observe(prefix: Prefix, change: Change) {
  const before = (await auditEntries(node)).length;
  const { code, body } = await (/^device (rename|merge)/.test(change[0])
    ? perform(prefix, change)
    : done(perform(prefix, change)));
  const entries = (await auditEntries(node))
    .slice(before)
    .map(({ author, act, details }) => ({ author, act, details }));
  const records = (await get('/v1/admin/accounts')).records.filter(([name]: [string]) => name.startsWith(prefix));
  return neutral({ code, body, entries, accounts: Object.fromEntries(records) }, prefix);
}

async function compareListings(): Promise<void> {
  type Row = Record<string, unknown>;
  const brief = ({ device, label, location, account }: Row) => ({
    device,
    label,
    location,
    hasAccount: account === 'registered',
  });
  const devices = (await get('/device-list')).devices.map(brief);
  const rows: Row[] = (await session.send('GET', '/api/devices?sort=id')).body.rows;
  expect((await node.json('device list')).map(brief)).toEqual(devices);
  expect(rows.map((row) => brief({ ...row, device: row['id'], account: row['hasAccount'] && 'registered' }))).toEqual(
    devices,
  );
  const names = devices.map(({ device }: Row) => device);
  expect((await session.send('GET', '/api/gateway/device-names?where=name=*')).body.devices).toEqual(names);
  for (const each of devices.filter(({ device }: Row) => String(device).startsWith('cli'))) {
    expect(brief(await node.json(`device show ${each.device}`))).toEqual(each);
    expect((await get(`/device-list?names=${each.device}`)).devices.map(brief)).toEqual([each]);
  }

  const users = await get('/users');
  expect((await session.send('GET', '/api/gateway/users')).body).toEqual(users);
  expect(await node.json('user list')).toEqual(
    users.map(({ username, role, scope }: Row) => ({ username, role, scope })),
  );
  const [first, ...others] = PREFIXES.map((prefix) =>
    neutral(
      [...devices, ...users].filter(({ device, username }) => (device ?? username).startsWith(prefix)),
      prefix,
    ),
  );
  expect(others).toEqual([first, first]);
}

it('has a row for each operation that changes a device or a user', () => {
  const rows = Object.values(SCENARIOS).flatMap((steps) => steps.flatMap((step) => changeOf(step).slice(1)));
  const covered = new Set(rows.map((request) => operationOf(request)));
  const missing = GATEWAY_OPERATIONS.filter((op) => /^(device|user)\./.test(op.audit ?? '') && !covered.has(op));
  expect(missing.map(({ name }) => name).sort()).toEqual(Object.values(WITHOUT_ROW).flat().sort());
});

it.each(Object.entries(SCENARIOS))('gets the same from every interface: %s', async (scenario, steps) => {
  for (const step of steps) {
    const change = changeOf(step);
    const { body: printed, ...byCommand } = await observe('cli', change);
    const [byConsole, { body, ...byApi }] = [await observe('web', change), await observe('api', change)];
    expect.soft(byApi.code, change[0]).toBe(Array.isArray(step) ? undefined : step.fails);
    if (Array.isArray(step)) expect.soft(byApi.entries, change[0]).not.toEqual([]);
    expect.soft(byConsole, change[0]).toEqual({ body, ...byApi });
    expect.soft(byCommand, change[0]).toEqual(byApi);
    // A command prints some of the response's fields, and adds others.
    const shared = Object.keys(printed ?? {}).filter((key) => key in body);
    for (const key of shared) expect.soft(printed[key], `${change[0]}: ${key}`).toEqual(body[key]);
  }
  if (scenario === 'new devices') await report();
  await eventually(compareListings);
});

it.each([
  [`${DEVICE}/sly`, { acl: { subscribe: ['#'] } }],
  [`${DEVICE}/sly/polling`, { kind: 'http', url: 'http://127.0.0.1:1/', acl: { subscribe: ['#'] } }],
  ['/users', { username: 'sly', role: 'client' }],
  ['/users', { username: 'sly', password: 'a chosen password' }],
  ['/users/reader/password', { password: 'a chosen password' }],
  ['/users/cli-old', { bridge: true }],
])('refuses the console what only a direct caller may set: %s %j', async (path, body) => {
  expect((await session.send('POST', `/api/gateway${path}`, body)).body.code).toBe('REFUSED_FOR_SAFETY');
});

it('revokes without a gateway, and the node then appends the entries', async () => {
  const [saved, before] = [loadEndpoints(node.dataDir), (await auditEntries(node)).length];
  const gateways = [{ id: 'gateway-1', http: `http://127.0.0.1:${await freePort()}`, pid: 0 }];
  await saveEndpoints(node.dataDir, { ...saved, gateways });
  const lines = [
    'device remove cli-plug --yes',
    'device lock-out cli-room* --yes',
    'device remove cli-gone* --yes',
    'user passwd cli-old',
    'user remove cli-old --yes',
  ];
  for (const line of lines) expect.soft((await done(command(line))).code, line).toBeUndefined();
  expect.soft((await done(command('device add cli-late'))).code).toBe('UNREACHABLE');
  await saveEndpoints(node.dataDir, saved);

  const removed = (await get('/v1/admin/accounts')).records.flatMap(([name, { isRemoved }]) => (isRemoved ? name : []));
  expect(removed).toEqual(expect.arrayContaining(['cli-plug', 'cli-gone', 'cli-old']));
  await site.clock.advance(60_000, { stepMs: 5_000 });
  const acts = async () =>
    (await auditEntries(node)).slice(before).flatMap(({ act, details }) => (details['performedMs'] ? act : []));
  await eventually(async () =>
    expect(await acts()).toEqual(['device.remove', 'device.lock-out', 'device.remove', 'user.passwd', 'user.remove']),
  );
});

/** A rename and a replacement need readings, and those of the replaced sensor must end first. */
async function report(): Promise<void> {
  for (const name of ['pump', 'worn', 'fresh', 'gone']) {
    for (const prefix of PREFIXES) await node.cli(`pub mesh/v1/home/${prefix}-${name}/state {"level":1}`);
    await eventually(async () => {
      for (const prefix of PREFIXES) expect((await get(`${DEVICE}/${prefix}-${name}`)).metrics).toEqual({ level: 1 });
    });
    await site.clock.advance(2_000);
  }
}
