import { readFileSync, writeFileSync } from 'node:fs';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { callGateways } from '../../../../core/clients/gateway-client/index.ts';
import { ALERTS } from '../../../../core/operations/alerts.ts';
import { BOARDS } from '../../../../core/operations/boards.ts';
import { INPUTS } from '../../../../core/operations/inputs.ts';
import { PROFILES } from '../../../../core/operations/profiles.ts';
import { REPORTS } from '../../../../core/operations/reports.ts';
import { SECRETS as PROGRAM_SECRETS } from '../../../../core/operations/secrets.ts';
import { SSO } from '../../../../core/operations/sso.ts';
import { COLLECTIONS } from '../../../../gateway/features/collections.ts';
import { startProvider } from '../../../dashboards/support/oidc-provider.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestNode } from '../../../support/in-process/index.ts';
import { lattice } from '../../../support/mesh.ts';
import { SEED } from '../../../support/seed.ts';
import { sweep } from '../../../support/tier.ts';
import { auditLog, exportOf, folderWith, report } from './site.ts';

const HOOK = 'http://127.0.0.1:9/quince';
const SECRETS = {
  SITE_SERVICES_MAIL_PASSWORD: 'quince-mail',
  SITE_CONTACTS_ZED_DESTINATION_URL: `${HOOK}-zed`,
  SITE_CONTACTS_ADAS_ADDRESS_TOPIC: 'lattice-quincequincequince12',
  SITE_RULES_WARM_DESTINATIONS_0_URL: `${HOOK}-rule`,
  SITE_HEARTBEAT_URL: `${HOOK}-beat`,
  SITE_SSO_CLIENTSECRET: 'quince-sso',
  SITE_AUTOMATIONS_FAN_ONENTER_0: `webhook ${HOOK}-fan`,
  SITE_AUTOMATIONS_BELL_ONENTER_1: 'publish bell/open {"apiKey":"quince-bell"}',
  SITE_PROFILES_HIVES_SHADOW_UPLOADTOKEN: 'quince-shadow',
};
/** The names of these variables have a digest. */
const PROGRAMS = { HIVES_TOKEN: 'quince-hives', BED_PIN: 'quince-bed' };

/** The section that holds each collection's records. */
const SECTIONS = {
  label: 'labels',
  profile: 'profiles',
  secret: 'secrets',
  automation: 'automations',
  'alert rule': 'rules',
  contact: 'contacts',
  'services for contacts': 'services',
  heartbeat: 'heartbeat',
  'site setting': 'settings',
  board: 'boards',
  price: 'prices',
  'meter role': 'meters',
  'confirmed unit': 'confirmedUnits',
  'monthly e-mail': 'monthlyEmails',
  'sign-on group': 'sso',
};
/** Why a collection has no section. */
const NOT_DECLARED = {
  'device that is put away': 'state, which ends when the device reports',
  note: 'part of the history',
  consumer: "a program's position in this site's readings",
  session: 'a credential of this site',
  invitation: 'a credential of this site',
  'install token': 'a credential of this site',
  'enrolment token': 'a credential of this site',
  'recovery code': 'a credential of this site',
  'connected site': "made by pairing, with the other site's keys",
  'enrolment request': 'state, which a Pi creates',
  deployment: 'made by `lattice deploy`; a file gives a program in a profile',
};
const CODEC = 'function decodeUplink({ bytes }) {\n  return { data: { level: bytes[0] } };\n}\n';

afterEach(() => void vi.unstubAllEnvs());

async function startNode(...args: string[]): Promise<TestNode> {
  const node = await TestNode.start(...args);
  onTestFinished(() => node.destroy());
  return node;
}

/** Fills every section by the ordinary commands, with settings that the seed chooses. */
async function fill(node: TestNode, seed: number, issuer: string): Promise<void> {
  const random = seededRandom(seed);
  const pick = <T>(...all: T[]): T => all[random.below(all.length)]!;
  const some = (...flags: string[]): string => flags.flatMap((flag) => pick([], [` ${flag}`])).join('');
  const call = (op: Parameters<typeof callGateways>[1], body: object) =>
    callGateways(node.endpoints, op, { body } as never);
  await report(node, 'bed', { temperature: 20, humidity: 50, depth: 3 });
  await report(node, 'main', { energy: 100, sub_energy: 5 });
  await node.cli('pub stat/plug/POWER OFF');
  await node.cli(`device set bed --location Tunnel${some('--label Bed', '--attribute crop=kale')}`);
  await node.cli(
    `user add ada --role ${pick('staff', 'reader')} --location Tunnel${some('--device bed*', '--prefix orchard/')}`,
  );
  await node.cli('user add backend --prefix orchard/');
  await node.cli(`user add bot${some('--role operator', '--publish bots/#')}`);
  const mail = { host: '127.0.0.1', port: 9, username: 'farm', password: SECRETS.SITE_SERVICES_MAIL_PASSWORD };
  await call(ALERTS.setServices, { mail, allowsStaff: pick(true, false) });
  await call(ALERTS.addContact, { name: 'zed', destination: { channel: 'webhook', url: `${HOOK}-zed` } });
  await call(ALERTS.addContact, { name: 'office', address: { service: 'email', to: ['office@example.com'] } });
  const phone = { service: 'ntfy', topic: SECRETS.SITE_CONTACTS_ADAS_ADDRESS_TOPIC, server: 'http://127.0.0.1:9' };
  await call(ALERTS.addContact, { name: 'adas', user: 'ada', address: phone });
  await call(ALERTS.setHeartbeat, { url: `${HOOK}-beat`, intervalMs: pick(undefined, 120_000) });
  await call(INPUTS.add, { rule: { topic: 'tank/{device}', format: 'codec', codec: CODEC }, exact: true });
  await node.cli('input add shed/door --device door --format json');
  await node.cli(`input add shed/level --device shed --format value`);
  await node.cli(`metric set bed temperature --offset ${pick(-1.5, 2)}${some('--min -40', '--label Air')}`);
  await node.cli(`metric set bed depth --unit m --scale ${pick(0.01, 2)}`);
  await node.cli('metric set main energy --unit kWh');
  await node.cli('metric set main sub_energy --unit kWh');
  await node.cli('metric add bed dew --formula', pick('dew_point(temperature, humidity)', 'temperature - 2'));
  await node.cli('metric add all twice --formula', 'dew@bed * 2');
  await node.cli('metric add main outside --formula', 'temperature@bed');
  await call(PROFILES.set, {
    name: 'hives',
    devices: ['hive-*'],
    metrics: { weight: { unit: 'kg', offset: pick(1, 2) } },
    shadow: { mode: 'eco', uploadToken: SECRETS.SITE_PROFILES_HIVES_SHADOW_UPLOADTOKEN },
  });
  await call(PROGRAM_SECRETS.set, { profile: 'hives', name: 'HIVES_TOKEN', value: PROGRAMS.HIVES_TOKEN });
  await call(PROGRAM_SECRETS.set, { device: 'bed', name: 'BED_PIN', value: PROGRAMS.BED_PIN });
  await node.cli('pub shed/door {"energy":500}');
  await eventually(() => node.cli('metric set door energy --sent-in Wh --all'));
  await node.cli('alert add light --device hive-* --when', 'weight < 20 kg');
  await node.cli('meter set main:energy grid');
  await node.cli('meter set main:sub_energy consumer');
  await node.cli(
    `price set electricity 0.3 --currency EUR --from 2026-01-01${some('--standing 1/day', '--rate 00:00-06:00=0.1')}`,
  );
  await node.cli('price set electricity 0.4 --from 2026-06-01 --no-rate --no-standing');
  await node.cli('price set main:sub_energy 0.2 --from 2026-01-01');
  const options = () => some('--for 5m', '--contact office', '--severity warning', '--label Mind', '--repeat 1h');
  await node.cli(
    `alert add warm --device bed --webhook ${HOOK}-rule${options()}${some('--hysteresis 2')} --when`,
    'temperature > 35',
  );
  await node.cli(`alert add apart${options()} --when`, 'temperature@bed > 50', '--until', 'temperature@bed < 40');
  await node.cli(`alert add quiet${options()}${some('--location Tunnel', '--exclude main')} --when silent`);
  await node.cli(`alert add down${options()} --when`, 'node down');
  await node.cli(`alert silence warm --between 06:00-06:30${some('--device bed')}`);
  await node.cli('alert silence quiet --for 1h');
  await eventually(async () => (await node.cli('device list')).includes('plug'));
  await node.cli(
    `automation add fan --device bed --switch plug${some('--min-on 1m', '--stale 20m', '--safe on')} --when`,
    'temperature > 30',
    '--on-enter',
    `webhook ${HOOK}-fan`,
  );
  await node.cli(
    'automation add bell --at 06:00 --on-enter',
    'publish bell/ring 1',
    '--on-enter',
    SECRETS.SITE_AUTOMATIONS_BELL_ONENTER_1,
  );
  if (pick(true, false)) await node.cli('automation pause bell');
  const pins = [
    { kind: 'chart', device: 'bed', metric: 'temperature' },
    { kind: 'tile', device: 'main' },
  ];
  await call(BOARDS.add, { name: 'Tunnel', units: pick(undefined, 'us'), pins: pins.map((item) => ({ item })) });
  await call(REPORTS.addMail, { contact: 'office', device: 'fridge', max: pick(undefined, 8) });
  await node.cli(
    `site set --public-url https://farm.example --time-zone Europe/Berlin --units ${seed % 2 ? 'us' : 'metric'}`,
  );
  const groups = [{ group: 'growers', role: 'staff', scope: { locations: ['Tunnel'] } }];
  await call(SSO.set, {
    issuer,
    clientId: 'farm',
    clientSecret: 'quince-sso',
    name: 'Farm',
    groupsClaim: 'groups',
    groups,
  });
}

it('has a section for every collection, or a reason why not', () => {
  expect([...Object.keys(SECTIONS), ...Object.keys(NOT_DECLARED)].sort()).toEqual(
    COLLECTIONS.map(({ name }) => name).sort(),
  );
});

it.each(sweep([SEED], [SEED, SEED + 1, SEED + 2, SEED + 3]))(
  'gives an empty site the same export, and changes nothing the second time (seed %i)',
  async (seed) => {
    const staging = await startNode();
    const provider = await startProvider('https://farm.example/login/sso/callback', {});
    onTestFinished(() => provider.stop());
    await fill(staging, seed, provider.issuer);
    const { folder, files, variables } = await exportOf(staging);
    const site = parse(files['site.yaml']!);
    expect(Object.keys(site)).toEqual(expect.arrayContaining(Object.values(SECTIONS)));
    for (const key of Object.keys(site)) expect([site[key] ?? []].flat(), key).not.toEqual([]);
    expect(site.users).toContainEqual({ username: 'backend', acl: { prefixes: ['orchard/'] } });
    expect(files['site.yaml']).toMatch(/mode: eco/);
    expect(files['site.yaml']).toMatch(/publish bell.ring 1/);
    const secrets = { ...SECRETS };
    for (const { name, value } of site.secrets) secrets[value.fromEnv] = PROGRAMS[name];
    expect(Object.values(files).join()).not.toContain('quince');
    expect(files['site.yaml']).not.toMatch(/revision|createdBy|AtMs|sinceMs|\bid:|\bsilences/);
    expect(files[site.inputs.find(({ codec }) => codec).codec.fromFile]).toBe(CODEC);
    expect(variables.toSorted()).toEqual(Object.keys(secrets).sort());
    expect(await staging.json('apply --prune --dry-run', folder)).toMatchObject({ changes: [] });

    const live = await startNode();
    const refused = await lattice('apply', folder, '--data', live.dataDir);
    expect(refused).toMatchObject({ code: 2, stderr: expect.stringContaining('SITE_HEARTBEAT_URL is not set') });
    for (const [name, value] of Object.entries(secrets)) vi.stubEnv(name, value);
    const printed = await live.cli('apply', folder);
    expect(printed).toMatch(/automations fan +bed, plug/);
    expect((await exportOf(live)).files).toEqual(files);
    const log = await auditLog(live);
    expect(log).toMatch(/site\.apply.*alert\.add.*automation\.add/s);
    expect(printed + log).not.toContain('quince');
    expect(await live.json('apply --prune', folder)).toMatchObject({ changes: [], written: 0 });
    expect(await auditLog(live)).toBe(log);
    // The first contact is the site's, although its name sorts last.
    expect((await live.json('site show')).settings.notify).toBe('zed');
    const schema = z.fromJSONSchema(JSON.parse(files['site.schema.json']!));
    expect(schema.safeParse(site).error).toBeUndefined();
    expect(schema.safeParse({ rules: [{ name: 'a', whenn: 'silent' }] }).success).toBe(false);
  },
  240_000,
);

it("starts a site from the manual's example, and keeps it running once the file is broken", async () => {
  const node = await TestNode.prepare();
  onTestFinished(() => node.destroy());
  const page = readFileSync(new URL('../../../../docs/site-file.md', import.meta.url), 'utf8');
  const example = /```yaml.*?\n(.*?)```/s.exec(page)![1]!.replace('codecs/', '');
  const folder = folderWith(node, { 'site.yaml': example, 'tank.js': CODEC });
  vi.stubEnv('OPS_WEBHOOK', HOOK);
  vi.stubEnv('ADA_PASSWORD', 'a long first password');
  await node.up('--apply', folder);
  expect(await node.json('apply --dry-run', folder)).toMatchObject({ changes: [] });

  await node.interrupt();
  writeFileSync(`${folder}/site.yaml`, example.replace('[ops]', '[opps]'));
  await node.up('--apply', folder);
  expect(node.stderr).toContain(/site\.yaml:\d+: .*/.exec(page)![0]);
  expect((await node.json('alert list')).rules).toMatchObject([{ name: 'frost', contacts: ['ops'] }]);
}, 120_000);
