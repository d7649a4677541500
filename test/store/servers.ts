import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MessageChannel } from 'node:worker_threads';
import { pino } from 'pino';
import { stringify } from 'yaml';
import { hashPassword } from '../../core/auth/index.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { LocalStore } from '../../core/clients/store-client/index.ts';
import { type StoreService, startStore, storeConfigSchema } from '../../store/index.ts';
import { eventually } from '../support/eventually.ts';
import { freePort } from '../support/free-port.ts';
import { ENTRY } from '../support/mesh.ts';

export const USERNAME = 'operator';
export const PASSWORD = 'correct horse';
export const SITE_KEY = 'a site key of the tests';

/** A store that tests talk to over HTTP. */
export interface TestServer {
  url: string;
  stop(): Promise<void>;
}

/** Uses /dev/shm if it has room, since stores sync a lot and these tests cut no power. */
export function tempFolder(): { path: string; remove(): void } {
  const path = mkdtempSync(join(hasRoom(MEMORY) ? MEMORY : tmpdir(), 'lattice-store-'));
  return { path, remove: () => rmSync(path, { recursive: true, force: true }) };
}

const MEMORY = '/dev/shm';
const MEMORY_BYTES_MIN = 2 * 1024 ** 3;

function hasRoom(folder: string): boolean {
  try {
    const { bavail, bsize } = statfsSync(folder);
    return bavail * bsize >= MEMORY_BYTES_MIN;
  } catch {
    return false;
  }
}

let passwordHash: Promise<string> | undefined;

/** An embedded store's configuration, by default on an ephemeral port. */
export async function storeConfig(dataDir: string, overrides: Record<string, unknown> = {}) {
  passwordHash ??= hashPassword(PASSWORD);
  const accounts = [{ username: USERNAME, passwordHash: await passwordHash, role: 'operator' }];
  return storeConfigSchema.parse({
    site: 'test',
    dataDir,
    listen: { port: 0 },
    siteKey: SITE_KEY,
    accounts,
    ...overrides,
  });
}

/** An embedded store inside the test's own process. */
export async function startEmbedded(
  overrides: Record<string, unknown> = {},
  clock = systemClock,
): Promise<TestServer & { service: StoreService }> {
  const folder = tempFolder();
  const config = await storeConfig(folder.path, overrides);
  const service = await startStore(config, { clock, log: pino({ level: 'silent' }) });
  return {
    service,
    url: service.detail.url,
    async stop() {
      await service.stop();
      folder.remove();
    },
  };
}

/** As `serve` runs its store: clients in this process reach it without a socket. */
export async function startLocal(
  dataDir: string,
  overrides: Record<string, unknown> = {},
  clock = systemClock,
): Promise<TestServer> {
  const { port1, port2: localPort } = new MessageChannel();
  const deps = { clock, log: pino({ level: 'silent' }), localPort };
  const service = await startStore(await storeConfig(dataDir, overrides), deps);
  LocalStore.attach(service.detail.url, port1);
  const closed = once(port1, 'close');
  return {
    url: service.detail.url,
    async stop() {
      await service.stop();
      await closed;
    },
  };
}

/** An embedded store in its own process, where it runs at production speed. */
export async function startEmbeddedProcess(overrides: Record<string, unknown> = {}): Promise<TestServer> {
  const folder = tempFolder();
  const port = await freePort();
  const configFile = join(folder.path, 'store.yaml');
  const config = await storeConfig(join(folder.path, 'data'), { listen: { port }, ...overrides });
  writeFileSync(configFile, stringify(config));
  const child = fork(ENTRY, ['store', '--config', configFile], {
    execArgv: [],
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  await once(child, 'message');
  return {
    url: `http://127.0.0.1:${port}`,
    async stop() {
      await endProcess(child);
      folder.remove();
    },
  };
}

/** Debian's influxd with an admin user and its own data folder. */
export async function startInfluxd(): Promise<TestServer & { kill(): Promise<void>; start(): Promise<void> }> {
  const folder = tempFolder();
  const [httpPort, rpcPort] = [await freePort(), await freePort()];
  const configFile = join(folder.path, 'influxdb.toml');
  writeFileSync(configFile, influxdConfig(folder.path, httpPort, rpcPort));
  const launch = (): ChildProcess => spawn('influxd', ['-config', configFile], { stdio: 'ignore' });
  let child = launch();
  const url = `http://127.0.0.1:${httpPort}`;
  try {
    await eventually(async () => {
      const { status } = await fetch(`${url}/ping`);
      if (status !== 204) throw new Error(`influxd answered ${status}`);
    });
    const q = `CREATE USER ${USERNAME} WITH PASSWORD '${PASSWORD}' WITH ALL PRIVILEGES`;
    const response = await fetch(`${url}/query`, { method: 'POST', body: new URLSearchParams({ q }) });
    // Read the whole body, because the headers can arrive before the statement has run.
    const result = await response.text();
    if (result.includes('"error"')) throw new Error(`influxd did not create the user: ${result}`);
  } catch (error) {
    await endProcess(child);
    throw error;
  }
  return {
    url,
    kill: () => endProcess(child),
    async start() {
      child = launch();
      await eventually(() => fetch(`${url}/ping`));
    },
    async stop() {
      await endProcess(child);
      folder.remove();
    },
  };
}

/** Debian's victoria-metrics with its own data folder. */
export async function startVictoriaMetrics(...flags: string[]): Promise<TestServer> {
  const folder = tempFolder();
  const port = await freePort();
  const options = [`-storageDataPath=${folder.path}`, `-httpListenAddr=127.0.0.1:${port}`, '-search.latencyOffset=0s'];
  const child = spawn('victoria-metrics', [...options, ...flags], { stdio: 'ignore' });
  const url = `http://127.0.0.1:${port}`;
  try {
    await eventually(async () => {
      const { status } = await fetch(`${url}/health`);
      if (status !== 200) throw new Error(`victoria-metrics answered ${status}`);
    });
  } catch (error) {
    await endProcess(child);
    throw error;
  }
  return {
    url,
    async stop() {
      await endProcess(child);
      folder.remove();
    },
  };
}

export async function endProcess(child: ChildProcess, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exit = once(child, 'exit');
  child.kill(signal);
  await exit;
}

function influxdConfig(folder: string, httpPort: number, rpcPort: number): string {
  return `reporting-disabled = true
bind-address = "127.0.0.1:${rpcPort}"
[meta]
dir = "${folder}/meta"
[data]
dir = "${folder}/data"
wal-dir = "${folder}/wal"
query-log-enabled = false
[http]
bind-address = "127.0.0.1:${httpPort}"
auth-enabled = true
log-enabled = false
[monitor]
store-enabled = false
[logging]
level = "error"
`;
}

/** One request to /query, as any client would make it. */
export async function ask(
  url: string,
  parameters: Record<string, string>,
  method: 'GET' | 'POST' = 'POST',
  headers: Record<string, string> = {},
) {
  const form = new URLSearchParams(parameters).toString();
  const response = await fetch(method === 'GET' ? `${url}/query?${form}` : `${url}/query`, {
    method,
    headers: {
      authorization: `Basic ${Buffer.from(`${USERNAME}:${PASSWORD}`).toString('base64')}`,
      ...(method === 'GET' ? {} : { 'content-type': 'application/x-www-form-urlencoded' }),
      ...headers,
    },
    ...(method === 'GET' ? {} : { body: form }),
  });
  return { status: response.status, text: await response.text() };
}

export async function sendLines(
  url: string,
  db: string,
  lines: string | Uint8Array<ArrayBuffer>,
  headers: Record<string, string> = {},
  parameters: Record<string, string> = {},
) {
  const response = await fetch(`${url}/write?${new URLSearchParams({ db, ...parameters })}`, {
    method: 'POST',
    headers: { authorization: `Basic ${Buffer.from(`${USERNAME}:${PASSWORD}`).toString('base64')}`, ...headers },
    body: lines,
  });
  return { status: response.status, text: await response.text() };
}
