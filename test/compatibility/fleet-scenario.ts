import assert from 'node:assert/strict';
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { entryOf } from '../../bin/launcher/entry.js';
import { eventually } from '../support/eventually.ts';
import { FakeClock } from '../support/fake-clock.ts';
import type { TestMesh } from '../support/mesh.ts';
import { call, cli, plugIn, report } from './feature-scenario.ts';
import { archiveData, fixturePath } from './releases.ts';
import { command } from './scenario.ts';
import { killUnderLoad, prepareNode, publishAs, type RecordedSite } from './serve-scenario.ts';

/*
 * A fleet with attributes and a codec, and one of each record that format 5 stored in disguise. Recorded fixtures depend on these values:
 * add, but do not change.
 */

export const RECORDED_MS = Date.UTC(2054, 5, 1, 12);
/** Fixed, because the fixture stores it. It is below the range of `freePort`. */
const WEBHOOK_PORT = 11_881;
const FREEZERS = { 'fr-1': 'North', 'fr-2': 'North', 'fr-3': 'South', 'fr-4': 'East' };
const ACCOUNTS = [
  ...[
    ...Object.keys(FREEZERS),
    'house',
    'meter',
    'soil --publish soil/#',
    'fan --kind tasmota',
    'valve --kind tasmota',
  ].map((line) => `device add ${line}`),
  'user add maria --role staff --location North',
  'user add cook --device fr-3',
  'user add keeper --role staff',
];
const SETTINGS = [
  ...Object.entries(FREEZERS).map(
    ([name, location]) => `device set ${name} --location ${location} --attribute type=freezer --attribute max=-15`,
  ),
  `alert contact add owner --webhook http://127.0.0.1:${WEBHOOK_PORT}/owner`,
  `alert add warm --when 'temperature > @max' --where type=freezer --exclude fr-9 --contact owner --notify-scopes --ack-expires never`,
  `alert add apart --when 'abs(temperature - temperature@fr-1) > 60' --until 'temperature < -30' --device fr-* --location South --severity info`,
  `alert add cells --when 'battery low' --device fr-* --severity info`,
  `alert add shops --when 'site alert'`,
  'alert silence warm --for 7d --location South --reason refit',
  'alert silence warm --between 03:00-03:30 --where type=freezer --reason defrost',
  `automation add fan --when 'temperature > 30' --until 'temperature < 27' --device fr-1 --switch fan`,
  'automation add lawn --at 06:00 --duration 20m --at 18:30 --duration 5m --switch valve',
  `price set electricity 0.25 --currency EUR --from 2054-01-01 --rate 'mon-fri 11-01..03-31=0.40' --standing 12.50/month --meter house:energy`,
];
const CODEC = 'function decodeUplink({ bytes }) { return { data: { moisture: bytes[0] / 2 } }; }';

/** What the site's users have defined, as its API lists it. */
export async function definitions(node: TestMesh): Promise<Record<string, unknown>> {
  const get = (path: string) => call<Record<string, unknown>>(node, 'GET', path);
  const [alerts, automations, prices, users, inputs] = await Promise.all(
    ['/alerts', '/automations', '/prices', '/users', '/inputs/sources'].map(get),
  );
  return { alerts, automations, prices, users, inputs };
}

/** The fixture's contact. It lists each notification as the rule, its state and its devices. */
export async function startContact(): Promise<{ notified: string[]; stop(): void }> {
  const notified: string[] = [];
  const server = createServer(async (request, response) => {
    const { rule, state, devices } = (await json(request).catch(() => ({}))) as Record<string, unknown>;
    if (rule) notified.push(`${rule} ${state} ${devices}`);
    response.end();
  });
  await once(server.listen(WEBHOOK_PORT, '127.0.0.1'), 'listening');
  return { notified, stop: () => server.close().closeAllConnections() };
}

/** Records the site and its backup. It is killed with the alert of `fr-1` acknowledged, and that of `fr-2` open. */
export async function recordFleet(checkout: string, release: string): Promise<void> {
  const clock = new FakeClock(RECORDED_MS - Date.now());
  const node = Object.assign(await prepareNode(entryOf(checkout)), { env: clock.env });
  const contact = await startContact();
  const { env } = process;
  process.env = { ...env, ...clock.env };
  try {
    await node.up();
    const site: RecordedSite = { passwords: {}, revoked: {}, outputs: {}, acknowledged: 0 };
    for (const line of ACCOUNTS) {
      const [login] = await cli<{ username: string; password: string }>(node, line);
      site.passwords[login!.username] = login!.password;
    }
    for (const name of Object.keys(FREEZERS)) await report(node, site, name, { temperature: -20, battery: 90 });
    await report(node, site, 'house', { energy: 100 });
    for (const name of ['fan', 'valve']) await plugIn(node, site, name);
    writeFileSync(join(node.dataDir, 'soil.js'), CODEC);
    await cli(node, `input add soil/{device} --encoding hex --codec ${join(node.dataDir, 'soil.js')}`);
    rmSync(join(node.dataDir, 'soil.js'));
    await publishAs(node, site, 'soil', [['soil/bed', '2a']]);
    for (const line of SETTINGS) await cli(node, line);
    for (const name of ['fr-1', 'fr-2']) {
      await report(node, site, name, { temperature: -5, battery: 90 });
      await eventually(
        () => assert(contact.notified.includes(`warm firing ${name}`), String(contact.notified)),
        180_000,
      );
    }
    await cli(node, `alert ack warm --device fr-1 --comment 'On my way'`);
    site.outputs['definitions'] = [await definitions(node)];
    await command(node, 'backup', fixturePath(release, 'fleet.backup'), '--force');
    await killUnderLoad(node, site);
    writeFileSync(join(node.dataDir, 'recorded.json'), JSON.stringify(site, null, 2));
    archiveData(node.dataDir, fixturePath(release, 'fleet.tar.gz'));
  } finally {
    process.env = env;
    await node.destroy();
    contact.stop();
    clock.destroy();
  }
}
