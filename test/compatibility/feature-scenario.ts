import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { entryOf } from '../../bin/launcher/entry.js';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { eventually } from '../support/eventually.ts';
import type { TestMesh } from '../support/mesh.ts';
import { TasmotaPlug } from '../support/tasmota-plug.ts';
import { API_KEY, HTTP_PEER, MODBUS_PEER, startPeers } from './feature-peers.ts';
import { fieldsOf } from './outputs.ts';
import { archiveData, fixturePath } from './releases.ts';
import { command, connectTo } from './scenario.ts';
import { HISTORY, killUnderLoad, prepareNode, publishAs, type RecordedSite, rows } from './serve-scenario.ts';

/*
 * A site with metric settings, edits, input rules, automations, boards, and HTTP and polled devices. Recorded fixtures depend on
 * these values: add, but do not change.
 */

export interface FeatureSite extends RecordedSite {
  /** The secret URL paths to which the HTTP device `logger` posts its readings. */
  uploads: { valid: string; revoked: string };
  /** The secret tokens of two links that share a board (a dashboard in the console). */
  links: { valid: string; revoked: string };
  /** The result of `featureFields`. */
  fields: string[];
}

/**
 * A condition on two different quantities, for the automation `heat` and the alert `surplus`. In the fixtures of 0.3.0, both also have
 * `--hysteresis 300`, which later releases refuse for such a condition.
 */
const UNLIKE = `--when 'temperature < 55 and power@solar > 2000' --device tank`;
const SETTINGS = [
  `metric set greenhouse temperature --offset -0.5 --min -50 --max 80 --label 'Luft süd'`,
  'metric set meter v --scale 2 --unit cm',
  `metric add greenhouse gain --formula 'temperature - temperature@outside' --unit K`,
  'input add boiler/data --device boiler --rename t=temperature --scale t=0.1',
  'input add boiler/log/# --ignore',
  'data delete --device tasmota_A1 --metric temperature --value -35 --yes',
  'device rename tasmota_A1 freezer --yes',
  `automation add fan --when 'temperature > 30' --hysteresis 3 --device greenhouse --switch plug-fan --max-run 2h`,
  `automation add heat ${UNLIKE} --switch plug-heat`,
  `automation add lamp --between 22:00-06:00 --switch plug-lamp`,
  'automation pause lamp',
  `alert add surplus ${UNLIKE} --webhook ${HTTP_PEER}/hook`,
  `alert add hot --when 'any temperature > 30' --device green* --exclude greenhouse-2 --webhook ${HTTP_PEER}/hook`,
];
const PINS = [
  { kind: 'tile', device: 'greenhouse' },
  { kind: 'chart', device: 'freezer', metric: 'temperature' },
  { kind: 'bars', device: 'house', metric: 'energy' },
];
const MAP = 'registers: [{ name: temperature, holding: 0, type: int16, scale: 0.1 }]';
export const DAY = '--from 2026-01-01T00:00Z --to 2026-01-02T00:00Z';
const COMMANDS = [
  'metric list greenhouse',
  'input list',
  'automation list',
  'automation history fan',
  'automation test fan --value temperature=35',
  'device show inverter',
  'device show probe',
  'device show logger',
  `data export --device freezer ${DAY}`,
  `data export --device freezer --every 1h ${DAY}`,
  `data consumption --device house ${DAY}`,
];
const RANGE = `fromMs=${HISTORY[0]!.ts}&toMs=${HISTORY.at(-1)!.ts}`;
const CONSOLE_ROUTES = [
  '/api/gateway/boards',
  `/api/history?device=freezer&metric=temperature&${RANGE}`,
  `/api/history/consumption?device=house&metric=energy&${RANGE}`,
];

/** Runs a command line, in which single quotes group words. */
export function cli<Output = unknown>(node: TestMesh, line: string): Promise<Output[]> {
  const words = [...line.matchAll(/'(.*?)'|\S+/g)].map(([word, quoted]) => quoted ?? word);
  return command(node, ...words) as Promise<Output[]>;
}

/** Calls the gateway, or the console for a path under /api, as the operator. */
export async function call<Body>({ endpoints }: TestMesh, method: string, path: string, body?: object): Promise<Body> {
  const authorization = basicAuthHeader(endpoints.username, endpoints.password);
  const response = await fetch(
    new URL(path, path.startsWith('/api/') ? endpoints.console : endpoints.gateways[0]!.http),
    {
      method,
      headers: { authorization, ...(body && { 'content-type': 'application/json' }) },
      ...(body && { body: JSON.stringify(body) }),
    },
  );
  const text = await response.text();
  assert(response.ok, `${method} ${path}: ${text}`);
  return JSON.parse(text || '{}');
}

export function report(node: TestMesh, site: RecordedSite, device: string, ...readings: object[]): Promise<void> {
  const topic = `mesh/v1/home/${device}/state`;
  return publishAs(
    node,
    site,
    device,
    readings.map((reading) => [topic, JSON.stringify(reading)]),
  );
}

/** Resolves with the HTTP status. */
export async function upload(node: TestMesh, path: string, reading: object): Promise<number> {
  const { host, port } = node.broker(0);
  return (await fetch(`http://${host}:${port}${path}`, { method: 'POST', body: JSON.stringify(reading) })).status;
}

/** Connects a simulated Tasmota plug. The caller need not close it, since its connection ends when the node stops. */
export async function plugIn(node: TestMesh, { passwords }: RecordedSite, username: string): Promise<TasmotaPlug> {
  return TasmotaPlug.attach((await connectTo(node, { username, password: passwords[username]! })).client, username);
}

/** The JSON fields that the site's commands and routes give, with their types. */
export async function featureFields(node: TestMesh): Promise<string[]> {
  const lines: string[] = [];
  for (const line of COMMANDS) lines.push(...fieldsOf(await cli(node, line), `lattice ${line} `));
  for (const path of CONSOLE_ROUTES) lines.push(...fieldsOf(await call(node, 'GET', path), `${path} `));
  return [...new Set(lines)].sort();
}

/**
 * Records a release's fixtures. Sets up a site with the code in `checkout`, backs it up, kills it while readings arrive and its fan plug is
 * on, and archives its data folder.
 */
export async function recordFeatures(checkout: string, release: string): Promise<void> {
  const node = await prepareNode(entryOf(checkout));
  const peers = await startPeers(215);
  const untilStored = (device: string, count: number): Promise<void> =>
    eventually(async () =>
      assert((await rows(node, `SELECT * FROM reading WHERE device = '${device}'`)).length >= count, device),
    );
  try {
    await node.up();
    const { site, uploads } = await addDevices(node);
    const [fan] = await Promise.all(['fan', 'heat', 'lamp'].map((name) => plugIn(node, site, `plug-${name}`)));
    await report(node, site, 'tasmota_A1', ...HISTORY);
    await report(node, site, 'house', ...HISTORY.map(({ ts }, index) => ({ ts, energy: 100 + index / 2 })));
    await report(node, site, 'outside', { temperature: 10 });
    await report(node, site, 'greenhouse', { temperature: 20 });
    await report(node, site, 'tank', { temperature: 60 });
    await report(node, site, 'solar', { power: 0 });
    await report(node, site, 'meter', { v: -1 });
    await upload(node, uploads.valid, { temperature: 4 });
    for (const device of ['inverter', 'probe', 'logger']) await untilStored(device, 1);
    for (const line of SETTINGS) await cli(node, line);
    const links = await addBoard(node);
    await report(node, site, 'outside', { temperature: 10 });
    await publishAs(node, site, 'boiler', [['boiler/data', '{"t":650}']]);
    await report(node, site, 'greenhouse', { temperature: 35.5 });
    await untilStored('greenhouse', 2);
    await eventually(() => assert.deepEqual([fan?.toggles, peers.notifications], [['ON'], ['hot firing']]));
    site.outputs['boards'] = (await call<{ boards: unknown[] }>(node, 'GET', '/boards')).boards;
    // On a busy machine a poll may fail, which adds fields that a healthy site lacks.
    const fields = (await featureFields(node)).filter((line) => !line.includes('.poll.error'));
    await command(node, 'backup', fixturePath(release, 'features.backup'), '--force');
    await killUnderLoad(node, site);
    const recorded: FeatureSite = { ...site, uploads, links, fields };
    writeFileSync(join(node.dataDir, 'recorded.json'), JSON.stringify(recorded, null, 2));
    archiveData(node.dataDir, fixturePath(release, 'features.tar.gz'));
  } finally {
    await node.destroy();
    peers.stop();
  }
}

async function addDevices(node: TestMesh): Promise<{ site: RecordedSite; uploads: FeatureSite['uploads'] }> {
  const site: RecordedSite = { passwords: {}, revoked: {}, outputs: {}, acknowledged: 0 };
  const plain = ['greenhouse', 'outside', 'tank', 'solar', 'house', 'meter', 'tasmota_A1'];
  const plugs = ['fan', 'heat', 'lamp'].map((name) => `plug-${name} --kind tasmota`);
  for (const line of [...plain, ...plugs, 'boiler --publish boiler/#']) {
    const [login] = await cli<{ username: string; password: string }>(node, `device add ${line}`);
    site.passwords[login!.username] = login!.password;
  }
  // Put the Modbus register map in `config`, which the archive omits, so that the fixture works only if the site stored its own copy.
  const map = join(node.dataDir, 'config', 'probe.yaml');
  mkdirSync(dirname(map), { recursive: true });
  writeFileSync(map, MAP);
  await cli(node, `device add probe --modbus ${MODBUS_PEER} --map '${map}' --every 2s`);
  await cli(node, `device add inverter --poll ${HTTP_PEER}/status --header 'X-Api-Key: ${API_KEY}' --every 2s`);
  const pathOf = async (line: string): Promise<string> =>
    new URL((await cli<{ url: string }>(node, line))[0]!.url).pathname;
  const revoked = await pathOf('device add logger --kind http');
  return { site, uploads: { revoked, valid: await pathOf('device rotate logger') } };
}

async function addBoard(node: TestMesh): Promise<FeatureSite['links']> {
  const board = `/boards/${(await call<{ id: string }>(node, 'POST', '/boards', { name: 'Gewächshaus' })).id}`;
  for (const item of PINS) await call(node, 'POST', `${board}/pin`, { item });
  const link = async (name: string): Promise<string> =>
    (await call<{ secret: string }>(node, 'POST', `${board}/links`, { name })).secret;
  const revoked = await link('Lost tablet');
  await call(node, 'DELETE', `${board}/links/${hash('sha256', revoked)}`);
  return { revoked, valid: await link('Wall') };
}
