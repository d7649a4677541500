import { readdirSync, symlinkSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { eventually } from '../../../support/eventually.ts';
import { type TestNode, TestSite } from '../../../support/in-process/index.ts';
import { lattice } from '../../../support/mesh.ts';
import { apply, auditLog, exportOf, folderWith, report } from './site.ts';

let site: TestSite;
let node: TestNode;
beforeAll(async () => {
  site = await TestSite.start();
  node = site.node;
});
afterAll(() => site.destroy());

const EMPTY = ['metrics', 'users', 'contacts', 'rules', 'automations', 'boards', 'meters', 'prices', 'inputs']
  .map((key) => `${key}:\n`)
  .join('');
afterEach(async () => {
  vi.unstubAllEnvs();
  await applied(`${EMPTY}services:\nsettings: {}`, '--prune');
});

async function applied(yaml: string, ...flags: string[]) {
  const { code, stdout, stderr } = await apply(node, yaml, '--json', ...flags);
  expect(code, stdout + stderr).toBe(0);
  return JSON.parse(stdout);
}

async function refusal(yaml: string, ...flags: string[]): Promise<string> {
  const before = await auditLog(node);
  const { code, stderr } = await apply(node, yaml, ...flags);
  expect(code, stderr).toBe(2);
  expect(await auditLog(node)).toBe(before);
  return stderr;
}

const names = async (list: string): Promise<string[]> => {
  const all = await node.json(list);
  return (all.rules ?? all.automations ?? all).map(({ name, username }) => name ?? username);
};

describe('a file with errors', () => {
  it('changes nothing, and has each of them named by its line', async () => {
    const text = await refusal(`rules:
  - name: fine
    when: temperature > 5
  - name: typo
    when: temperature > 5
    contcts: [ops]
  - name: lonely
    when: silent
    contacts: [ops]
  - name: broken
    when: temperature >
  - name: fine
    when: silent
automations:
  - { name: a, cron: '0 6 * * *', durationMs: 60000, switch: pump }
  - { name: b, cron: '0 7 * * *', durationMs: 60000, switch: pump }
metrics:
  - { device: d, metric: x, formula: y + 1 }
  - { device: d, metric: y, formula: x + 1 }
  - { device: d, metric: z, min: 5, max: 1 }
meters:
  - { device: d, metric: energy, role: consumer, parent: { device: e, metric: energy } }
contacts:
  - { name: mail, address: { service: email, to: [a@example.com] } }
users:
  - { username: ada, role: operator, scope: { locations: [Barn] } }
  - { role: reader }
`);
    const lines = Object.fromEntries(
      Array.from(text.matchAll(/site\.yaml:(\d+): (.*)/g), ([, line, rest]) => [line, rest]),
    );
    expect(lines).toEqual({
      6: expect.stringContaining('contcts'),
      7: 'rules.2: There is no contact ops.',
      10: expect.stringContaining('rules.3'),
      12: 'rules.4: fine is listed twice.',
      15: expect.stringContaining('already waits to switch pump'),
      16: expect.stringContaining('already waits to switch pump'),
      18: expect.stringContaining('its own result'),
      19: expect.stringContaining('its own result'),
      20: expect.stringContaining('above the maximum'),
      22: expect.stringContaining('parent'),
      24: expect.stringContaining('no mail server'),
      26: expect.stringContaining('users.0'),
      27: 'users.1.username: missing',
    });
  });

  it.each([
    ['rule: []', /site.yaml:1: rule: Unrecognized key/],
    ['rules: { name: a }', /site.yaml:1: rules: .*array/],
    ['- a', /must have sections/],
    ['rules:\n\t- name: a', /Tabs/],
    ['inputs:\n  - topic: a/b\n    codec: { fromFile: gone.js }', /site.yaml:3: inputs.0.codec: .*gone.js/],
    ['heartbeat:\n  url: { fromEnv: NO_SUCH_VARIABLE }', /site.yaml:2: heartbeat.url: .*NO_SUCH_VARIABLE is not set/],
    ['settings: { notify: ops }', /There is no contact ops/],
    ['settings: { retentionDays: 30 }\nrules: [{ name: a, when: silent }]', /--yes/],
    ['settings: { units: us }\nrules: [{ name: a, when: temperature > 41 }]', /41 needs a unit/],
    ['rules: [{ name: a, when: level > 5 cm }]', /unit of level is not known/],
    ['rules: []\nrules: []', /unique at line 2/],
    ['rules: [{ name: a, when: silent, forMs: soon }]', /rules.0.forMs/],
    ['rules: [{ name: a, when: temperature > @max }]\nlabels: [{ device: d, attributes: { max: 5 cm } }]', /max of d/],
  ])('refuses %j', async (yaml, message) => expect(await refusal(yaml)).toMatch(message));

  const codec = `function decodeUplink() {} // ${'x'.repeat(450_000)}`;
  it.each([
    ['metrics', 33, (at) => ({ device: 'd', metric: `m${at}`, formula: 'level + 1' }), /32 formulas/],
    ['secrets', 33, (at) => ({ device: 'd', name: `KEY_${at}`, value: 'a' }), /32 secrets/],
    ['inputs', 5, (at) => ({ topic: `t${at}/{device}`, format: 'codec', codec }), /2 MiB/],
  ])('refuses %s that only together exceed a limit', async (key, length, record, message) => {
    const site = { [key]: Array.from({ length }, (_, at) => record(at)) };
    expect(await refusal(JSON.stringify(site))).toMatch(message);
  });

  it('refuses a label that an unchanged rule could not read as its limit', async () => {
    await applied('rules: [{ name: a, when: temperature > @max }]');
    expect(await refusal('labels: [{ device: d, attributes: { max: 5 cm } }]')).toMatch(/max of d/);
  });
});

it('reads anchors, durations, yes and a single name as they are meant', async () => {
  await applied(`x-usual: &usual { when: temperature > 5, forMs: 5m }
rules:
  - { <<: *usual, name: a, devices: bed-*, label: no, notifiesScopes: yes }
automations: [{ name: b, between: 06:00-07:00, switch: pump, minOnMs: 90s, isPaused: no }]`);
  const plain = `rules: [{ name: a, when: temperature > 5, forMs: 300000, devices: [bed-*], label: 'no', notifiesScopes: true }]
automations: [{ name: b, between: ['06:00-07:00'], switch: pump, minOnMs: 90000 }]`;
  expect((await applied(plain)).changes).toEqual([]);
});

it('says why a rule that it has written cannot fire', async () => {
  await report(node, 'cellar', { temperature: 4 });
  const { stderr } = await apply(node, 'rules:\n  - { name: a, when: temprature < 2, devices: [cell*] }');
  expect(stderr).toMatch(/site.yaml:2: rules.0: No matching device reports temprature/);
});

it('follows no link out of the folder', async () => {
  const other = folderWith(node, { 'hook.txt': 'http://127.0.0.1:9/' });
  const folder = folderWith(node, { 'site.yaml': 'heartbeat: { url: { fromFile: hook.txt } }' });
  symlinkSync(`${other}/hook.txt`, `${folder}/hook.txt`);
  symlinkSync(`${other}/new.json`, `${folder}/site.schema.json`);
  await expect(node.cli('apply', folder)).rejects.toThrow('link that leaves the folder');
  await expect(node.cli('site export', folder)).rejects.toThrow('site.schema.json leads out of');
  expect(readdirSync(other)).toEqual(['hook.txt']);
  expect((await apply(node, `heartbeat: { url: { fromFile: ${other}/hook.txt } }`, '--dry-run')).code).toBe(6);
});

it('shows the difference, and tells drift by its exit code', async () => {
  const file = (limit: number) => `rules:\n  - { name: warm, when: temperature > ${limit}, forMs: 0, device: '*' }\n`;
  expect(await apply(node, file(5), '--dry-run')).toMatchObject({
    code: 6,
    stdout: expect.stringContaining('+ rules warm'),
  });
  expect(await names('alert list')).toEqual([]);
  await applied(file(5));
  const saved = `\ufeff${file(5).replaceAll('\n', '\r\n')}`;
  expect(await apply(node, saved, '--dry-run')).toMatchObject({ code: 0, stdout: 'The site matches the file.\n' });
  expect((await apply(node, file(7))).stdout).toBe(
    '~ rules warm\n    when: "temperature > 5" -> "temperature > 7"\n\n1 changed.\n',
  );
});

it('takes records that need each other in any order, and a second time changes nothing', async () => {
  vi.stubEnv('ADA', 'a long first password');
  const folder = folderWith(node, {
    'hook.txt': 'http://127.0.0.1:9/hook\r\n',
    'site.yaml': `
prices: [{ quantity: electricity, from: 2026-01-01, amount: 0.3, currency: eur, standing: { amount: 1, per: day } }]
meters:
  - { device: m, metric: oven, role: consumer, parent: { device: m, metric: kitchen } }
  - { device: m, metric: kitchen, role: consumer }
  - { device: m, metric: total, role: grid }
rules:
  - { name: low, when: level < 50 cm, devices: [tank-*], contacts: [ops], recurringSilences: [{ between: '6:00-7:00' }] }
  - { name: warm, when: temperature > 41 °F, hysteresis: 1.8 °F }
metrics:
  - { device: tank-1, metric: double, formula: half * 4 }
  - { device: tank-1, metric: half, formula: level / 2 }
  - { device: tank-1, metric: level, unit: m, max: 300 cm }
  - { device: tank-1, metric: temperature, sentIn: °F }
settings: { notify: ops, units: us }
contacts: [{ name: ops, user: grower, destination: { channel: webhook, url: { fromFile: hook.txt } } }]
users: [{ username: grower, role: staff, initialPassword: { fromEnv: ADA } }]
`,
  });
  await node.cli('apply', folder);
  expect((await node.json('alert list')).rules).toMatchObject([
    { when: 'level < 0.5' },
    { when: 'temperature > 5', hysteresis: 1 },
  ]);
  expect(await node.json('apply', folder)).toMatchObject({ changes: [] });
  const authorization = `Basic ${btoa('grower:a long first password')}`;
  const get = async (path: string) =>
    (await fetch(node.endpoints.gateways[0]!.http + path, { headers: { authorization } })).status;
  expect([await get('/settings'), await get('/site-file'), await get('/waiting')]).toEqual([200, 403, 403]);
});

it("keeps a site's secret while its variable is not set, but not for another server", async () => {
  const file = (host: string) =>
    `services: { mail: { host: ${host}, username: a, password: { fromEnv: SITE_SERVICES_MAIL_PASSWORD } } }`;
  vi.stubEnv('SITE_SERVICES_MAIL_PASSWORD', 'first');
  await applied(file('localhost'));
  vi.stubEnv('SITE_SERVICES_MAIL_PASSWORD', 'second');
  expect((await applied(file('localhost'))).changes).toMatchObject([
    { fields: [{ after: { password: '(new secret)' } }] },
  ]);
  vi.stubEnv('SITE_SERVICES_MAIL_PASSWORD', '');
  expect((await applied(file('localhost'))).changes).toEqual([]);
  expect(await refusal(file('127.0.0.1'))).toContain('the settings beside this secret have changed');
});

describe('pruning', () => {
  it('removes only from the sections of the file, and keeps readings, the operator and the retention', async () => {
    await report(node, 'kept', { temperature: 4 });
    await applied(
      `settings: { retentionDays: 400 }
metrics: [{ device: kept, metric: temperature, offset: 1 }, { device: kept, metric: more, formula: temperature + 1 }]
users: [{ username: temp }]
boards: [{ name: Hall }]`,
      '--yes',
    );
    const { warnings } = await applied('settings: {}\nmetrics: []\nusers: []', '--prune');
    expect(warnings).toMatchObject([{ message: expect.stringContaining('no section boards') }]);
    expect(await names('user list')).toEqual(['operator', 'reader']);
    expect((await exportOf(node)).files['site.yaml']).toMatch(/retentionDays: 400.*metrics: \[\].*name: Hall/s);
    await eventually(async () => expect(await node.cli('data export --device kept')).toMatch(/,4\b/));
  });

  it('refuses to remove a contact that a rule still needs', async () => {
    await applied(`contacts: [{ name: ops, destination: { channel: webhook, url: 'http://127.0.0.1:9/' } }]
rules: [{ name: quiet, when: silent, contacts: [ops] }]`);
    expect(await refusal('contacts: []', '--prune')).toContain('rules quiet still needs ops');
  });

  it('lets two automations trade their switches', async () => {
    const file = (...switches: string[]) =>
      `automations:\n${switches.map((each, at) => `  - { name: a${at}, between: ['06:00-07:00'], switch: ${each} }\n`).join('')}`;
    await applied(file('left', 'right'));
    await applied(file('right', 'left'));
    expect((await applied(file('right', 'left'))).changes).toEqual([]);
  });

  it('lets an automation be renamed, and keeps a pause', async () => {
    const file = (name: string, more = '') =>
      `automations: [{ name: ${name}, between: ['06:00-07:00'], switch: pump${more} }]`;
    await applied(file('old'));
    await applied(file('new'), '--prune');
    await node.cli('automation pause new');
    await applied(file('new', ', minOnMs: 1000'));
    expect((await node.json('automation list')).automations).toMatchObject([
      { name: 'new', isPaused: true, minOnMs: 1000 },
    ]);
    await applied(file('new', ', isPaused: false'));
    expect((await node.json('automation list')).automations).toMatchObject([{ isPaused: false }]);
  });
});

it('finishes a run that was interrupted', async () => {
  const rules = Array.from({ length: 3 }, (_, at) => `  - { name: r${at}, when: silent }\n`).join('');
  const metrics = Array.from({ length: 8 }, (_, at) => `  - { device: late, metric: m${at}, offset: 1 }\n`).join('');
  const folder = folderWith(node, { 'site.yaml': `metrics:\n${metrics}rules:\n${rules}` });
  const first = lattice('apply', folder, '--data', node.dataDir);
  await eventually(async () => (await node.json('metric list late').catch(() => [])).length > 0);
  await node.interrupt();
  await first;
  await node.up();
  await node.cli('apply', folder);
  expect(await node.json('apply --dry-run', folder)).toMatchObject({ changes: [] });
  expect(await names('alert list')).toEqual(['r0', 'r1', 'r2']);
});

it('refuses a file from before a rename', async () => {
  await report(node, 'before', { temperature: 4 });
  const file = 'rules: [{ name: warm, when: temperature > 5, device: before }]';
  await applied(file);
  await node.cli('device rename before after --yes');
  expect(await refusal(file, '--prune')).toContain('before is now named after');
});

describe('a record that names a device which has not reported', () => {
  it('waits, and takes effect from the first reading', async () => {
    await node.cli('metric set bed temperature --offset 10');
    await node.cli('metric add bed twice --formula', 'temperature * 2');
    await node.cli('automation add fan --device bed --switch plug --when', 'temperature > 30');
    await node.cli('meter set bed:energy consumer');
    await node.cli('price set bed:energy 0.3 --per kWh --currency EUR');
    await applied('boards: [{ name: Beds, pins: [{ kind: tile, device: bed }] }]');
    const waiting = async () =>
      (await node.json('site waiting')).map(({ section, waitsFor }) => `${section} ${waitsFor}`).sort();
    expect(await waiting()).toEqual([
      'automations bed,plug',
      'boards bed',
      'meters bed',
      'metrics bed',
      'metrics bed',
      'prices bed',
    ]);
    expect(await node.cli('automation list')).toContain('waiting until plug has reported');
    expect(await node.cli('metric list bed')).toMatch(/temperature +waiting.*twice +waiting/s);
    expect(await node.cli('device list')).not.toContain('bed');

    await node.cli('pub stat/plug/POWER OFF');
    await eventually(async () => {
      await node.cli('pub mesh/v1/home/bed/state', '{"temperature":25}');
      expect((await node.json('automation list')).automations).toMatchObject([{ switch: 'plug:relay', state: 'on' }]);
    });
    expect(await node.json('metric list bed')).toMatchObject([{ value: 35 }, { value: 70 }]);
    expect(await waiting()).toEqual(['meters bed:energy', 'prices bed:energy']);
    const file = 'automations: [{ name: fan, when: temperature > 30, devices: [bed], switch: plug }]';
    expect((await applied(file)).changes).toEqual([]);
  });

  it('gets a warning with the name that may be meant', async () => {
    await report(node, 'freezer', { temperature: -18 });
    const typed = await lattice('metric', 'set', 'frezer', 'temperature', '--offset', '1', '--data', node.dataDir);
    expect(typed.stdout + typed.stderr).toMatch(/waits until frezer has reported.*freezer/);
    await expect(node.cli('metric set freezer temprature --offset 1')).rejects.toThrow('temperature');
    const { waiting } = await applied('metrics: [{ device: freezer, metric: temprature, offset: 1 }]');
    expect(waiting).toContainEqual(
      expect.objectContaining({ waitsFor: ['freezer:temprature'], hint: expect.stringContaining('temperature') }),
    );
  });

  it('is a problem if the device then lacks the switch', async () => {
    await applied("automations: [{ name: heat, between: ['06:00-07:00'], switch: 'heater:7' }]");
    await node.cli('pub stat/heater/POWER OFF');
    await eventually(async () =>
      expect((await lattice('status', '--data', node.dataDir)).stdout).toMatch(
        /heat cannot start: heater has no output "7"/,
      ),
    );
  });
});
