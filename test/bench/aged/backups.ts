import { execFile } from 'node:child_process';
import { readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import mqtt from 'mqtt';
import { meshTopic } from '../../../core/protocol/index.ts';
import { ROOT, type TestMesh } from '../../support/mesh.ts';
import { PEER_PATH } from '../../support/peers.ts';
import { cpuMs } from '../broker/proc.ts';
import { median } from '../figures.ts';
import { figureOf, type OwnFigure } from '../tell.ts';
import { against, short } from './compare.ts';
import { BUSINESS, DAY_S, writeHistory } from './history.ts';
import { command, databaseOf, type Sites, settle, untilIdle } from './sites.ts';

const RESTORE_MB_MAX = 400;
/**
 * The number of alert rules that the probes (readings sent to time an alert) rotate through. With one rule, alerts delayed by a stall would
 * be grouped into a notification without device names, so their delays could not be measured.
 */
const RULES = 50;
let probes = 0;
const LATTICE = [process.execPath, join(ROOT, 'bin/lattice.js')];

/** Runs a program under GNU time. The CPU time includes the program's start-up, and what the server used meanwhile. */
async function costOf(args: string[], server?: { pid: number }, input = '') {
  const serverS = (): number => (server ? cpuMs(server.pid) / 1_000 : 0);
  const [beforeS, env] = [serverS(), { ...process.env, PATH: PEER_PATH }];
  const run = promisify(execFile)('time', ['-f', '\n%U %S %M', ...args], { env });
  run.child.stdin?.end(input);
  const { stderr } = await run;
  const [user = 0, system = 0, peakKib = 0] = stderr.trim().split('\n').at(-1)!.split(' ').map(Number);
  return { cpuS: user + system + serverS() - beforeS, peakMb: short((peakKib * 1_024) / 1e6) };
}

const megabytesIn = (folder: string): number =>
  readdirSync(folder).reduce((sum, name) => sum + statSync(join(folder, name)).size / 1e6, 0);

async function restore(from: string, kind: string, key?: string) {
  const args = ['restore', from, '--data', `${from}.restored`, ...(key ? ['--recovery-key'] : [])];
  const { cpuS, peakMb } = await costOf([...LATTICE, ...args], undefined, key);
  const memory = figureOf(
    `restore of a ${kind}, peak RSS`,
    peakMb,
    'MB',
    `under ${RESTORE_MB_MAX}`,
    peakMb < RESTORE_MB_MAX,
  );
  return { cpuS, memory };
}

/** Saves a backup as the console does. Resolves with its recovery key. */
async function download({ endpoints }: TestMesh, file: string): Promise<string> {
  const url = `${endpoints.gateways[0]?.http}/backups/download`;
  const authorization = `Basic ${btoa(`${endpoints.username}:${endpoints.password}`)}`;
  const headers = { authorization, 'content-type': 'application/json' };
  const { ticket, recoveryKey } = await (await fetch(url, { method: 'POST', headers, body: '{}' })).json();
  await writeFile(file, (await fetch(`${url}?ticket=${ticket}&format=snapshot`, { headers })).body!);
  return recoveryKey;
}

export async function backups(sites: Sites): Promise<OwnFigure[]> {
  const [node, influxd] = await Promise.all([sites.open('aged'), sites.influxd()]);
  const pathOf = (name: string): string => join(dirname(node.dataDir), name);
  const host = /bind-address = "(.*)"/.exec(readFileSync(pathOf('influxd/influxdb.toml'), 'utf8'))![1]!;
  const theirs = await costOf(['influxd', 'backup', '-portable', '-host', host, pathOf('portable')], influxd);
  await influxd.stop();

  const folder = pathOf('snapshots');
  const snapshot = () =>
    costOf([...LATTICE, 'backup', '--unencrypted', '--snapshot', folder, '--data', node.dataDir], node);
  const first = await snapshot();
  const [firstMb, storeMb] = [megabytesIn(folder), megabytesIn(join(node.dataDir, 'store/chunks'))];
  // Add a day's worth of data for the second snapshot. Future readings would get no rollups, so write the history's last day again, shifted
  // by 5 s to fall between the existing readings.
  await writeHistory([databaseOf(node)], BUSINESS, sites.endS - DAY_S, sites.endS, 5);
  await settle(node);
  const next = await snapshot();
  const addedMb = megabytesIn(folder) - firstMb;
  const restored = await restore(folder, 'snapshot');
  const downloaded = await restore(pathOf('download'), 'download', await download(node, pathOf('download')));

  for (let rule = 0; rule < RULES; rule++)
    await command(node, `alert add probe-${rule} --when level>5 --device probe-${rule}-*`);
  await untilIdle(node);
  const [during, without]: [number[], number[]] = [[], []];
  for (let round = 0; round < 5; round++) {
    rmSync(folder, { recursive: true });
    without.push(...(await alertDelaysMs(node, sleep(5_000))));
    during.push(...(await alertDelaysMs(node, snapshot())));
  }
  await node.destroy();
  return [
    against('first snapshot', 'CPU-s', [first.cpuS, theirs.cpuS], "InfluxDB's backup", 1),
    against('restore of a snapshot', 'CPU-s', [restored.cpuS, theirs.cpuS], "InfluxDB's backup", 1),
    against('first snapshot, size', 'MB', [firstMb, storeMb], "the store's sealed files", 1.1),
    against("next day's snapshot, size", 'MB', [addedMb, storeMb], "the store's sealed files", 0.03),
    figureOf("next day's snapshot", short(next.cpuS), 'CPU-s'),
    restored.memory,
    against('restore of a download', 'CPU-s', [downloaded.cpuS, restored.cpuS], "a snapshot's", 3),
    downloaded.memory,
    against('alert during a first snapshot', 'ms', [during, without].map(median), 'without', 1.25),
    figureOf('slowest alert during a first snapshot', short(Math.max(...during)), 'ms'),
    figureOf('slowest alert without', short(Math.max(...without)), 'ms'),
  ];
}

export async function backupFile(sites: Sites): Promise<OwnFigure[]> {
  const node = await sites.open('aged');
  const file = join(dirname(node.dataDir), 'site.backup');
  const written = await costOf([...LATTICE, 'backup', '--unencrypted', file, '--data', node.dataDir], node);
  await node.destroy();
  const { cpuS, memory } = await restore(file, 'file');
  return [
    figureOf('backup file', short(written.cpuS), 'CPU-s'),
    figureOf('backup file, size', short(statSync(file).size / 1e6), 'MB'),
    figureOf('restore of a file', short(cpuS), 'CPU-s'),
    memory,
  ];
}

/** Repeatedly measures the delay from publishing a reading to receiving its alert notification, until `work` ends. */
async function alertDelaysMs({ endpoints }: TestMesh, work: Promise<unknown>): Promise<number[]> {
  const { brokers, username, password } = endpoints;
  const client = await mqtt.connectAsync(`mqtt://127.0.0.1:${brokers[0]?.port}`, { username, password });
  await client.subscribeAsync('lattice/alerts/home/+');
  const delays: Promise<number>[] = [];
  client.setMaxListeners(0);
  do {
    const startMs = performance.now();
    const device = `probe-${probes % RULES}-${probes++}`;
    delays.push(
      new Promise((resolve) =>
        client.on('message', (_, payload) => payload.includes(`"${device}"`) && resolve(performance.now() - startMs)),
      ),
    );
    client.publish(meshTopic('home', device, 'state'), '{"level":9}', { qos: 1 });
  } while (await Promise.race([work.then(() => false), sleep(430, true)]));
  const never = sleep(60_000, Number.POSITIVE_INFINITY, { ref: false });
  return Promise.all(delays.map((delay) => Promise.race([delay, never]))).finally(() => client.endAsync());
}
