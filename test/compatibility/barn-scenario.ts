import assert from 'node:assert/strict';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from '../../core/base/time/index.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../core/base/time/units.ts';
import type * as Link from '../../core/device/link/index.ts';
import type * as Markers from '../../core/device/uplink/loss-marker.ts';
import type * as Nodes from '../../core/device/uplink/nodes.ts';
import type * as ShimSettings from '../../firmware-shim/settings.ts';
import type { TestNode, TestSite } from '../support/in-process/index.ts';
import type { TestMesh } from '../support/mesh.ts';
import { outputOf } from './aged-scenario.ts';
import { call } from './feature-scenario.ts';
import { archiveData, fixturePath } from './releases.ts';
import { publishAs, type RecordedSite, rows } from './serve-scenario.ts';

/*
 * The site `barn` and its hub, with the optional data that 0.6.0 added. They run on the release's own test clock, so that tokens and
 * waiting readings are still current when a test opens them. Recorded fixtures depend on these values: add, but do not change.
 */

const START_MS = Date.UTC(2054, 4, 1);
export const RECORDED_MS = START_MS + 3 * DAY_MS;
/** A loopback address that counts as one that devices were given. */
export const ADDRESS = '127.0.0.2';
export const ZIGBEE = { door: '0x00124b0000000001', pump: '0x00124b0000000002', lamp: '0x00124b0000000003' };
/** A shim's folder inside the archive. */
export const SHIM = { site: 'home', brokers: ['mqtts://192.0.2.1:8883'], dataDir: 'pi' };
export const MOVED_BROKER = 'mqtts://192.0.2.2:8883';

export interface Barn extends Pick<RecordedSite, 'passwords' | 'outputs'> {
  /** The secret path to which collectd posts. */
  uploadPath: string;
  /** The path of an unused install line's script. */
  installPath: string;
  /** JSON output at the hub, by command line. */
  hubOutputs: Record<string, unknown[]>;
  /** The rows of CONSUMPTION. */
  consumption: unknown[][];
}

const DAYS = '--from 2054-05-01 --to 2054-05-03';
const METERS = [
  ...['day', 'night', 'sold', 'in', 'out', 'old'].map((metric) => `metric set main ${metric} --unit kWh --kind total`),
  'metric set main clamp --unit W',
  'metric set utility usage --unit kWh --kind amount',
  'meter set main:day grid',
  'meter set main:night grid',
  'meter set main:sold export',
  'meter set main:in charge',
  'meter set main:out discharge',
  'meter set main:old consumer --retired 2054-05-02',
  'meter set main:clamp consumer',
  'meter set utility:usage consumer',
  'price set electricity 0.30 --currency EUR --from 2054-05-01 --rate 22:30-06:00=0.10 --standing 1/day --credit 0.08',
  'price set main:night 0.15 --currency EUR --from 2054-05-01',
  'price set main:sold 0.05 --currency EUR --from 2054-05-01',
];
const READ_COMMANDS = [
  'meter list',
  'energy --from 2054-05-01 --through 2054-05-02',
  ...['main', 'utility'].map((device) => `data consumption --device ${device} --cost --every 1d ${DAYS}`),
];
const HUB_COMMAND = `data consumption --site barn --device main --cost --every 1d ${DAYS}`;
export const CONSUMPTION = `SELECT sum(amount), sum(minutes) FROM "1h".lattice_consumption WHERE metric = 'clamp' OR metric = 'usage'`;

type Message = [topic: string, payload: unknown];

export function send(node: TestMesh, barn: Pick<Barn, 'passwords'>, login: string, ...messages: Message[]) {
  const texts = messages.map(([topic, payload]): [string, string] => [topic, JSON.stringify(payload)]);
  return publishAs(node, barn, login, texts);
}

/** zigbee2mqtt's lists of devices and groups, with `suffix` after each name. */
export function zigbeeLists(suffix: string): Message[] {
  const relay = { type: 'binary', property: 'state', name: 'state', access: 7, value_on: 'ON', value_off: 'OFF' };
  const devices = Object.entries(ZIGBEE).map(([name, address]) => ({
    ieee_address: address,
    friendly_name: name + suffix,
    definition: { model: name, exposes: name === 'door' ? [] : [{ type: 'switch', features: [relay] }] },
  }));
  return [
    ['zigbee2mqtt/bridge/devices', devices],
    ['zigbee2mqtt/bridge/groups', [{ id: 1, friendly_name: `lights${suffix}` }]],
  ];
}

/** Z-Wave JS UI's discovery of a sensor under this name, and a reading. */
export function zwaveMessages(name: string, value: number): Message[] {
  const ids = { unique_id: 'zwave_5-49-0', device: { identifiers: ['zwave_node5'], name } };
  const entity = { state_topic: `zwave/${name}/air`, device_class: 'temperature', unit_of_measurement: '°C', ...ids };
  return [
    [`homeassistant/sensor/${name}/temperature_air/config`, entity],
    [`zwave/${name}/air`, value],
  ];
}

async function post(node: TestMesh, path: string, body: string): Promise<void> {
  const { host, port } = node.broker(0);
  const response = await fetch(`http://${host}:${port}${path}`, { method: 'POST', body });
  assert(response.ok, await response.text());
}

/** Writes a temperature as an InfluxDB client, and one as rtl_433. */
export function writeLines(node: TestMesh, { passwords }: Barn, value: number, atMs: number): Promise<void> {
  const lines = [`climate,room=hall temperature=${value}`, `Nexus-TH,id=7,channel=1 temperature_C=${value}`];
  const path = `/write?db=home&precision=ms&u=flows&p=${passwords['flows']}`;
  return post(node, path, lines.map((line) => `${line} ${atMs}`).join('\n'));
}

/** Posts a number of users as collectd. */
export function postUsers(node: TestMesh, { uploadPath }: Barn, value: number, atMs: number): Promise<void> {
  const series = { host: 'server', plugin: 'users', type: 'users', dsnames: ['value'] };
  return post(node, uploadPath, JSON.stringify([{ ...series, values: [value], time: atMs / 1_000 }]));
}

function meterLines(): string {
  return Array.from({ length: 2 * 144 + 1 }, (_, index) => {
    const time = `${START_MS + index * 10 * MINUTE_MS}000000`;
    const old = index < 144 ? `,old=${index / 16}` : '';
    const totals = `day=${index / 2},night=${index / 4},sold=${index / 8},in=${index / 16},out=${index / 32}${old}`;
    const hourly = index % 6 === 0 ? `reading,device=utility,site=home usage=${1 + (index % 24)} ${time}\n` : '';
    return `reading,device=main,site=home ${totals},clamp=500 ${time}\n${hourly}`;
  }).join('');
}

async function addDevices(node: TestMesh): Promise<Barn> {
  const passwords: Barn['passwords'] = { operator: node.endpoints.password };
  const kinds = [
    'z2m --kind zigbee2mqtt',
    'zwave --kind homeassistant',
    'boiler --kind tasmota',
    'flows --kind influxdb',
  ];
  for (const line of [...kinds, 'well', 'silo']) {
    const { username, password } = await node.json(`device add ${line}`);
    passwords[username] = password;
  }
  const uploadPath = new URL((await node.json('device add server --kind collectd-http')).url).pathname;
  const { line } = await call<{ line: string }>(node, 'POST', '/devices/home/pi/install-line', {});
  const installPath = /\/pi\/pi\/[\w-]+/.exec(line)![0];
  return { passwords, uploadPath, installPath, outputs: {}, hubOutputs: {}, consumption: [] };
}

async function addBridges({ node, clock }: TestSite, barn: Barn): Promise<void> {
  const states = (suffix: string): Message[] => [
    [`zigbee2mqtt/door${suffix}`, { temperature: suffix.length }],
    ...['pump', 'lamp', 'lights'].map((name): Message => [`zigbee2mqtt/${name}${suffix}`, { state: 'OFF' }]),
  ];
  await send(node, barn, 'z2m', ...zigbeeLists(''), ...states(''));
  await send(node, barn, 'zwave', ...zwaveMessages('Freezer', 1));
  await send(node, barn, 'boiler', ['tele/boiler/SENSOR', { DS18B20: { Temperature: 212 }, TempUnit: 'F' }]);
  await send(node, barn, 'well', ['mesh/v1/home/well/state', { level: 50 }]);
  await send(node, barn, 'silo', ['mesh/v1/home/silo/state', { pressure: 1_000 }]);
  await clock.advance(10_000);
  await node.cli('automation add fill --when level<10 --device well --switch z2m.pump');
  await node.cli('automation add warn --when level<10 --device well --on-enter', 'publish zigbee2mqtt/lamp/set ON');
  await node.cli('alert add burst --when pressure>1100 --device silo');
  await send(node, barn, 'z2m', ...zigbeeLists('-2'), ...states('-2'), ['zigbee2mqtt/new/availability', 'online']);
  await clock.advance(10_000);
}

async function addMeters({ node, clock }: TestSite, barn: Barn, scratch: string): Promise<void> {
  writeFileSync(join(scratch, 'meters.lp'), meterLines());
  await node.cli('store import', join(scratch, 'meters.lp'));
  await node.cli('pub mesh/v1/home/main/state {"day":144,"night":72,"sold":36,"in":18,"out":9,"clamp":500}');
  await node.cli('pub mesh/v1/home/utility/state {"usage":0}');
  await clock.advance(10_000);
  for (const line of METERS) await node.cli(line);
  await clock.advance(10_000);
  await node.cli('jobs run consumption');
  barn.consumption = await rows(node, CONSUMPTION);
  for (const line of READ_COMMANDS) barn.outputs[line] = await outputOf(node, line);
}

/** Takes snapshots, of which the first vanishes. */
async function loseSnapshot({ node, clock }: TestSite, folder: string): Promise<void> {
  await node.cli('backup --snapshot', folder);
  const first = globSync(join(folder, '*.{snapshot,mirror}'));
  await clock.advance(2_000);
  await node.cli('backup --snapshot', folder);
  for (const file of first) rmSync(file);
  await clock.advance(2_000);
  await node.cli('backup --snapshot', folder);
  await assert.rejects(node.cli('status'), /BACKUP_FAILED/);
}

/** Has the release's modules write a shim's files, since a running shim needs a moved TLS site and a power cut for them. */
async function writeShimFiles(checkout: string, dataDir: string): Promise<void> {
  const load = <Module>(file: string): Promise<Module> => import(join(checkout, file));
  mkdirSync(dataDir);
  const { openSettings } = await load<typeof ShimSettings>('firmware-shim/settings.ts');
  await (await openSettings(join(dataDir, 'settings.json'), assert.fail)).apply({ discovery: false });
  const { openKnownNodes } = await load<typeof Nodes>('core/device/uplink/nodes.ts');
  const nodes: Link.KnownNodes = await openKnownNodes({ ...SHIM, dataDir }, { clock: systemClock, log: console });
  nodes.learn(MOVED_BROKER, [
    { id: 'broker-1', urls: [MOVED_BROKER], weight: 1, isDraining: false, atMs: 0, isSelf: true },
  ]);
  await nodes.stop();
  const { LossMarker } = await load<typeof Markers>('core/device/uplink/loss-marker.ts');
  const marker = new LossMarker({
    link: { isUp: false },
    clock: systemClock,
    boot: 'cut',
    timestamps: { nowMs: () => RECORDED_MS },
    markerPath: join(dataDir, 'unsaved'),
    onFault: assert.ifError,
  });
  marker.update(true);
  await marker.idle();
}

/** Runs the checkout's nodes in this process. The site is archived while it runs, as a crash would leave it. */
export async function recordBarn(checkout: string, release: string): Promise<void> {
  // Makes the release's test support run commands in this process, on the node's clock.
  process.env['VITEST'] = 'true';
  const released: { TestSite: typeof TestSite; TestNode: typeof TestNode } = await import(
    join(checkout, 'test/support/in-process/index.ts')
  );
  // With `wear: low`, the last upload stays in the broker's journal for longer.
  const settings = { gateway: { buffer: { wear: 'low' } } };
  const site = await released.TestSite.start({ at: RECORDED_MS - HOUR_MS / 2, settings, args: ['--listen', ADDRESS] });
  const { node, clock } = site;
  const [hub, scratch] = [await released.TestNode.start(), mkdtempSync(join(tmpdir(), 'lattice-barn-'))];
  try {
    await node.cli('site set --time-zone UTC');
    await node.cli('hub connect', (await hub.json('hub invite barn')).token);
    const barn = await addDevices(node);
    await addBridges(site, barn);
    await addMeters(site, barn, scratch);
    await node.cli('hub backfill');
    await loseSnapshot(site, join(scratch, 'snapshots'));
    await clock.advance(RECORDED_MS - 2 * MINUTE_MS - clock.wallMs(), { stepMs: 5_000 });
    barn.hubOutputs[HUB_COMMAND] = await outputOf(hub, HUB_COMMAND);
    await hub.interrupt();
    archiveData(hub.dataDir, fixturePath(release, 'barn-hub.tar.gz'));
    await node.cli('hub disconnect');
    await writeShimFiles(checkout, join(node.dataDir, SHIM.dataDir));
    writeFileSync(join(node.dataDir, 'recorded.json'), JSON.stringify(barn, null, 2));

    await clock.advance(RECORDED_MS - clock.wallMs());
    await send(node, barn, 'silo', ['mesh/v1/home/silo/state', { ts: RECORDED_MS - 10 * MINUTE_MS, pressure: 1_200 }]);
    await clock.advance(30_000);
    await postUsers(node, barn, 1, RECORDED_MS);
    await writeLines(node, barn, 1, RECORDED_MS);
    const logs = globSync(join(node.dataDir, '{gateway-1,store}/**/*.log'));
    assert(!logs.some((file) => readFileSync(file).includes('flows.hall')), 'The upload has left the journal.');
    archiveData(node.dataDir, fixturePath(release, 'barn.tar.gz'));
  } finally {
    await hub.destroy().finally(() => site.destroy());
    rmSync(scratch, { recursive: true });
  }
}
