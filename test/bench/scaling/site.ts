import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { eventually } from '../../../cli/clients/eventually.ts';
import { basicAuthHeader } from '../../../core/auth/index.ts';
import { type StoreConfig, storeTargetSchema } from '../../../core/clients/store-client/index.ts';
import { freePort } from '../../support/free-port.ts';
import { TestMesh } from '../../support/mesh.ts';
import { PEER_PATH } from '../../support/peers.ts';
import { endWithParent } from '../processes.ts';
import { ACCOUNT, type Contender, DATABASE, startInfluxd, startVictoriaMetrics } from '../store/contenders.ts';

export interface Engines {
  title: string;
  driver: 'embedded' | 'victoriametrics' | 'influx';
  hasEtcd?: true;
}

/** One broker, one gateway and their engines, running. */
export interface Site {
  mesh: TestMesh;
  /** Every server process, without their children. */
  pids: number[];
  store: Pick<Contender, 'pid' | 'settledBytes'> & { config: StoreConfig };
  stop(): Promise<void>;
}

export async function startSite({ driver, hasEtcd }: Engines, devices: number, folder: string): Promise<Site> {
  const start = { embedded: undefined, influx: startInfluxd, victoriametrics: startVictoriaMetrics }[driver];
  const [external, etcd] = await Promise.all([start?.(folder), hasEtcd && startEtcd(folder)]);
  const mesh = await TestMesh.prepare(folder);
  mesh.configure({ broker: { limits: { connectionsMax: devices + 100 } } });
  if (driver === 'influx')
    mesh.env = { LATTICE_STORE_USERNAME: ACCOUNT.username, LATTICE_STORE_PASSWORD: ACCOUNT.password };
  await mesh.up(
    ...['--no-demo', '--brokers', '1', '--gateways', '1'],
    ...(external ? ['--store', external.url, '--store-database', DATABASE] : []),
    ...(etcd ? ['--etcd', etcd.url] : []),
  );
  const forget = endWithParent(mesh.pid);
  const { store, username, password } = mesh.endpoints;
  const login = { embedded: { username, password }, influx: ACCOUNT, victoriametrics: {} }[driver];
  const config = storeTargetSchema.parse({ driver, url: store.url, database: store.db, timeoutMs: 60_000, ...login });
  const compact = async (): Promise<number> => {
    const headers = { authorization: basicAuthHeader(username, password) };
    const response = await fetch(`${store.url}/store/compact`, { method: 'POST', headers });
    if (!response.ok) throw new Error(`The store did not compact: ${await response.text()}`);
    return ((await response.json()) as { bytes: number }).bytes;
  };
  return {
    mesh,
    pids: [mesh.pid, ...[external, etcd].flatMap((server) => server?.pid ?? [])],
    store: { config, ...(external ?? { pid: store.pid, settledBytes: compact }) },
    async stop() {
      await mesh.destroy();
      forget();
      await Promise.all([external?.stop(), etcd?.stop()]);
    },
  };
}

/** One member with its default timing, unlike the tests' etcd. */
async function startEtcd(folder: string): Promise<Pick<Contender, 'url' | 'pid' | 'stop'>> {
  const [url, peerUrl] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`];
  const flags = [
    ...['--data-dir', join(folder, 'etcd'), '--listen-client-urls', url, '--advertise-client-urls', url],
    ...['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl],
    ...['--initial-cluster', `default=${peerUrl}`],
  ];
  const child = spawn('etcd', flags, { stdio: 'ignore', env: { ...process.env, PATH: PEER_PATH } });
  const exit = once(child, 'exit').then(endWithParent(child.pid as number));
  await eventually(async () => {
    if (!(await fetch(`${url}/health`)).ok) throw new Error('etcd is not healthy.');
  });
  return {
    url,
    pid: child.pid as number,
    async stop() {
      child.kill('SIGKILL');
      await exit;
    },
  };
}
