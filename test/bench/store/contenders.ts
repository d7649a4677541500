import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { stringify } from 'yaml';
import { eventually } from '../../../cli/clients/eventually.ts';
import { hashPassword } from '../../../core/auth/index.ts';
import { freePort } from '../../support/free-port.ts';
import { PEER_PATH } from '../../support/peers.ts';
import { endWithParent } from '../processes.ts';

export const ACCOUNT = { username: 'operator', password: 'correct horse' };
export const AUTHORIZATION = `Basic ${Buffer.from(`${ACCOUNT.username}:${ACCOUNT.password}`).toString('base64')}`;
export const DATABASE = 'bench';
const LATTICE = join(import.meta.dirname, '../../../lattice.ts');

/** A running store with its own data folder. */
export interface Contender {
  name: string;
  url: string;
  pid: number;
  /** Compacts fully and resolves with the size on disk. */
  settledBytes(): Promise<number>;
  stop(): Promise<void>;
}

export async function startLattice(folder: string): Promise<Contender> {
  const dataDir = join(folder, 'lattice');
  await mkdir(dataDir, { recursive: true });
  const port = await freePort();
  const configFile = join(dataDir, 'store.yaml');
  const config = {
    site: 'bench',
    dataDir: join(dataDir, 'data'),
    listen: { port },
    database: DATABASE,
    siteKey: 'a site key of the benchmark',
    accounts: [{ username: ACCOUNT.username, passwordHash: await hashPassword(ACCOUNT.password), role: 'operator' }],
    limits: { seriesMax: 1_000_000, newSeriesPerHourMax: 1_000_000, queryPointsMax: 1_000_000_000 },
  };
  writeFileSync(configFile, stringify(config));
  // Use the compile cache as `lattice up` does, so that later starts do not load the compiler.
  const env = { ...process.env, NODE_COMPILE_CACHE: join(dataDir, 'cache') };
  const run = async (): Promise<ChildProcess> => {
    const started = fork(LATTICE, ['store', '--config', configFile], {
      env,
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    started.once('exit', endWithParent(started.pid as number));
    const [message] = (await once(started, 'message')) as [{ type: string }];
    if (message.type !== 'ready') throw new Error(JSON.stringify(message));
    return started;
  };
  await end(await run(), 'SIGTERM');
  const child = await run();
  const url = `http://127.0.0.1:${port}`;
  return {
    name: 'Lattice',
    url,
    pid: child.pid as number,
    async settledBytes() {
      const response = await fetch(`${url}/store/compact`, {
        method: 'POST',
        headers: { authorization: AUTHORIZATION },
      });
      const { bytes } = (await response.json()) as { bytes: number };
      return bytes + statSync(join(dataDir, 'data/catalogue.db')).size;
    },
    stop: () => end(child),
  };
}

const SETTLE_POLL_MS = 500;
const LOG_BYTES_PACKED = 64 * 1024;
/** The size on disk counts as final once this many polls in a row have returned the same value. */
const SETTLED_POLLS = 6;

/** influxd with its documented settings and every write synced, but compacting immediately instead of after hours. */
export async function startInfluxd(folder: string): Promise<Contender> {
  const home = join(folder, 'influxd');
  await mkdir(home, { recursive: true });
  const [httpPort, rpcPort] = [await freePort(), await freePort()];
  const configFile = join(home, 'influxdb.toml');
  writeFileSync(
    configFile,
    `reporting-disabled = true
bind-address = "127.0.0.1:${rpcPort}"
[meta]
dir = "${home}/meta"
[data]
dir = "${home}/data"
wal-dir = "${home}/wal"
query-log-enabled = false
max-series-per-database = 0
max-values-per-tag = 0
cache-snapshot-write-cold-duration = "2s"
compact-full-write-cold-duration = "2s"
[http]
bind-address = "127.0.0.1:${httpPort}"
auth-enabled = true
log-enabled = false
[monitor]
store-enabled = false
[logging]
level = "error"
`,
  );
  const env = { ...process.env, PATH: PEER_PATH };
  const child = spawn('influxd', ['-config', configFile], { stdio: 'ignore', env });
  child.once('exit', endWithParent(child.pid as number));
  const url = `http://127.0.0.1:${httpPort}`;
  await eventually(async () => {
    const { status } = await fetch(`${url}/ping`);
    if (status !== 204) throw new Error(`influxd answered ${status}`);
  });
  const user = `CREATE USER ${ACCOUNT.username} WITH PASSWORD '${ACCOUNT.password}' WITH ALL PRIVILEGES`;
  await fetch(`${url}/query`, { method: 'POST', body: new URLSearchParams({ q: user }) });
  const database = new URLSearchParams({ q: `CREATE DATABASE ${DATABASE}` });
  await fetch(`${url}/query`, { method: 'POST', body: database, headers: { authorization: AUTHORIZATION } });
  return {
    name: 'influxd',
    url,
    pid: child.pid as number,
    async settledBytes() {
      let bytes = 0;
      for (let equal = 0; equal < SETTLED_POLLS;) {
        await sleep(SETTLE_POLL_MS);
        const log = sizeOf(join(home, 'wal'));
        const now = sizeOf(join(home, 'data')) + log;
        // Keep waiting while uncompacted data remains in the WAL.
        equal = now === bytes && log < LOG_BYTES_PACKED ? equal + 1 : 0;
        bytes = now;
      }
      return bytes;
    },
    stop: () => end(child),
  };
}

/** VictoriaMetrics with the deduplication that docs/external-stores.md recommends. It acknowledges writes from memory. */
export async function startVictoriaMetrics(folder: string): Promise<Contender> {
  const home = join(folder, 'victoria');
  const address = `127.0.0.1:${await freePort()}`;
  const flags = [`-storageDataPath=${home}`, `-httpListenAddr=${address}`, '-retentionPeriod=100y'];
  const env = { ...process.env, PATH: PEER_PATH };
  const child = spawn('victoria-metrics', [...flags, '-dedup.minScrapeInterval=1ms'], { stdio: 'ignore', env });
  child.once('exit', endWithParent(child.pid as number));
  const url = `http://${address}`;
  await eventually(async () => (await fetch(`${url}/health`)).text());
  return {
    name: 'VictoriaMetrics',
    url,
    pid: child.pid as number,
    async settledBytes() {
      for (const action of ['force_flush', 'force_merge']) await (await fetch(`${url}/internal/${action}`)).text();
      await sleep(SETTLED_POLLS * SETTLE_POLL_MS);
      return sizeOf(home);
    },
    stop: () => end(child),
  };
}

function sizeOf(folder: string): number {
  // Some folders are created only with the first point.
  if (!existsSync(folder)) return 0;
  let bytes = 0;
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    const stats = entry.isFile() ? statSync(join(entry.parentPath, entry.name), { throwIfNoEntry: false }) : undefined;
    // Count only allocated blocks, because influxd's series files are sparse and 32 MB long from the start.
    if (stats !== undefined) bytes += Math.min(stats.size, stats.blocks * 512);
  }
  return bytes;
}

async function end(child: ChildProcess, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exit = once(child, 'exit');
  child.kill(signal);
  await exit;
}
