import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { stringify } from 'yaml';
import { gatewayShards } from '../../cli/clients/gateway-api.ts';
import { queryStore } from '../../cli/clients/store-query.ts';
import type { MeshStatus } from '../../cli/commands/status/status.ts';
import type { ShardsView } from '../../core/protocol/index.ts';
import { seededRandom } from '../../core/random/index.ts';
import { delay, systemClock } from '../../core/time/index.ts';
import { eventually } from '../support/eventually.ts';
import { ENTRY, isRunning, lattice, TestMesh } from '../support/mesh.ts';
import { processOf } from '../support/process-of.ts';
import { readOptions, runIn, TEXT, wholeNumber } from './program.ts';
import { figureOf, tellFigures } from './tell.ts';

/*
 * A whole mesh of which one process after the other is killed while devices publish: what was acknowledged to them is in the store, once. See --help.
 */
const KILLS = 200;
const DEVICES = 40;
const INTERVAL_MS = 200;
/** A tenth of the readings is published twice. */
const TENTH_TWICE = { kind: 'duplicate', everyS: 9, durationS: 1 };
/** Between two kills, at most. */
const PAUSE_MS_MAX = 2_500;
const TELL_EVERY = 10;
const PREFIX = 'soak';
const BROKERS = ['broker-1', 'broker-2'];
const GATEWAYS = ['gateway-1', 'gateway-2', 'gateway-3'];
const NAMES = [...BROKERS, ...GATEWAYS, 'store', 'store'];
/** A process that is killed again and again is started again ever later, up to 5 s. */
const BACK_MS_MAX = 60_000;
const SETTLED_MS_MAX = 120_000;

const HELP = `npm run soak:kills [-- OPTIONS]

Starts a mesh of two brokers, three gateways and a store, has ${DEVICES} devices publish ${(DEVICES * 1_000) / INTERVAL_MS} readings a second, a tenth of them twice, and kills a process (SIGKILL) at random times. Of two
gateways that are away at once nobody promises anything, so one waits until the others have their devices again; everything else may be killed while another
recovers. Ends with code 1 when a reading that was acknowledged is not in the store, or is there twice; with 2 when it cannot run.

  --kills N     how many (default: ${KILLS}, about 15 minutes)
  --seed TEXT   of who is killed, and when; printed (default: by the time of day)
  --data DIR    where the mesh keeps its data (default: ${tmpdir()})
  --json        ends in one line of figures
  --help        this text

Examples:
  $ npm run soak:kills -- --kills 20
  $ npm run soak:kills -- --seed 1734500000000 --json | tail -1`;

const options = readOptions(HELP, {
  kills: TEXT,
  seed: { ...TEXT, default: String(Date.now()) },
  data: { ...TEXT, default: tmpdir() },
});
const kills = wholeNumber('kills', options.kills, KILLS);
await runIn(options.data, 'soak-kills', soak);

async function soak(folder: string): Promise<void> {
  process.stdout.write(`seed ${options.seed}\n`);
  const mesh = await TestMesh.prepare(folder);
  // Its processes end when it does.
  process.once('exit', () => {
    if (mesh.pid > 0 && isRunning(mesh.pid)) process.kill(mesh.pid, 'SIGKILL');
  });
  await mesh.up('--devices', '2');
  const endFleet = startFleet(mesh);
  await eventually(() => settled(mesh, 1), BACK_MS_MAX, 100);
  const random = seededRandom(options.seed);
  const startMs = performance.now();
  const counts = new Map<string, number>();
  for (let kill = 1; kill <= kills; kill++) {
    await delay(systemClock, random.below(PAUSE_MS_MAX));
    let name = NAMES[random.below(NAMES.length)] as string;
    // On a machine with too much to do a gateway may be without devices for a while.
    if (GATEWAYS.includes(name) && !(await areShardsBack(mesh))) name = 'store';
    const pid = await eventually(() => runningProcess(mesh, name), BACK_MS_MAX, 100);
    process.kill(pid, 'SIGKILL');
    counts.set(name, (counts.get(name) ?? 0) + 1);
    if (kill % TELL_EVERY > 0 && kill < kills) continue;
    const minutes = ((performance.now() - startMs) / 60_000).toFixed(1);
    process.stdout.write(`${minutes} min: ${kill} of ${kills} killed; ${await storedNow(mesh)} readings stored\n`);
  }
  await areShardsBack(mesh);
  const { sent, acknowledged, dropped } = await endFleet();
  // What is still on its way gets there; one more than was sent never goes away.
  const stored = await eventually(() => settled(mesh, acknowledged), SETTLED_MS_MAX, 500).catch(() => countOf(mesh));
  const isClosed = await eventually(() => assertClosed(mesh), SETTLED_MS_MAX, 1_000).catch(() => false);
  await mesh.interrupt();
  const killed = [...counts].sort().map(([name, count]) => `${name} ${count}`);
  process.stdout.write(`killed: ${killed.join(', ')}\n`);
  const lost = Math.max(0, acknowledged - stored);
  const tooMany = Math.max(0, stored - sent);
  const figures = [
    figureOf('readings sent', sent, 'readings'),
    figureOf('given up by devices', dropped, 'readings'),
    figureOf('acknowledged and not stored', lost, 'readings', '= 0', lost === 0),
    figureOf('stored more often than sent', tooMany, 'readings', '= 0', tooMany === 0),
    figureOf('the account of the mesh is closed', Number(isClosed), '', '= 1', isClosed),
  ];
  tellFigures('soak-kills', figures, options.json, { seed: options.seed });
}

/** Returns what ends it: it publishes no more, waits for what is under way, and tells what it has counted. */
function startFleet(mesh: TestMesh): () => Promise<{ sent: number; acknowledged: number; dropped: number }> {
  const scenario = join(mesh.dataDir, `${PREFIX}.yaml`);
  const fleet = { kind: 'simulated', prefix: PREFIX, count: DEVICES, intervalMs: INTERVAL_MS, faults: [TENTH_TWICE] };
  writeFileSync(scenario, stringify({ brokers: ['mqtt://127.0.0.1:1'], fleets: [fleet] }));
  const child = spawn(process.execPath, [ENTRY, 'sim', scenario, '--data', mesh.dataDir, '--json'], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  process.once('exit', () => child.kill('SIGKILL'));
  const summary = text(child.stdout);
  return async () => {
    child.kill('SIGINT');
    return JSON.parse(await summary);
  };
}

async function runningProcess(mesh: TestMesh, name: string): Promise<number> {
  const pid = await processOf(mesh, name);
  if (pid === 0) throw new Error(`${name} does not run`);
  return pid;
}

function areShardsBack(mesh: TestMesh): Promise<boolean> {
  return eventually(() => assertShardsAreBack(mesh), BACK_MS_MAX, 200).then(
    () => true,
    () => false,
  );
}

/** Each gateway has its part of the devices, and goes by the same map. */
async function assertShardsAreBack(mesh: TestMesh): Promise<void> {
  const { gateways } = mesh.endpoints;
  for (const gateway of gateways) {
    const { shards } = (await gatewayShards(mesh.endpoints, gateway)) as ShardsView;
    const owners = new Set(shards.map(({ owner }) => owner)).size;
    const moving = shards.filter(({ next }) => next !== undefined).length;
    if (owners !== gateways.length || moving > 0) throw new Error(`${owners} gateways have shards, ${moving} move`);
  }
}

async function countOf(mesh: TestMesh): Promise<number> {
  const query = `SELECT count("seq") FROM "reading" WHERE "device" =~ /^${PREFIX}-/`;
  const [series] = await queryStore(mesh.endpoints, query);
  return Number(series?.values[0]?.[1] ?? 0);
}

/** For the line of progress: the store may just have been killed. */
function storedNow(mesh: TestMesh): Promise<string> {
  return eventually(() => countOf(mesh), BACK_MS_MAX, 500).then(String, () => '?');
}

async function settled(mesh: TestMesh, acknowledged: number): Promise<number> {
  const stored = await countOf(mesh);
  if (stored < acknowledged) throw new Error(`${stored} of ${acknowledged} are stored`);
  return stored;
}

async function assertClosed(mesh: TestMesh): Promise<true> {
  const { stdout, stderr } = await lattice('status', '--json', '--data', mesh.dataDir);
  if (stdout === '') throw new Error(stderr);
  const { account, storeLacks, closed } = JSON.parse(stdout) as MeshStatus;
  if (!closed || storeLacks !== 0 || account.lost > 0) throw new Error('the account is open');
  return true;
}
