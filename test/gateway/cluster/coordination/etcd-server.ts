import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { eventually } from '../../../support/eventually.ts';
import { freePort } from '../../../support/free-port.ts';
import { freeze } from '../../../support/freeze.ts';

/** A single-member Debian etcd with its own data folder. */
export interface EtcdServer {
  url: string;
  /** Sends SIGSTOP, so that etcd neither responds nor closes its connections. */
  pause(): Promise<void>;
  resume(): void;
  kill(): Promise<void>;
  /** Restarts on the same port and files. */
  start(): Promise<void>;
  etcdctl(...args: string[]): Promise<unknown>;
  /** Resolves with a function that restarts etcd from the snapshot. */
  snapshot(): Promise<() => Promise<void>>;
  stop(): Promise<void>;
}

/** `url` is always plain HTTP. `flags` may add further client URLs. */
export async function startEtcd(flags: (url: string) => string[] = () => []): Promise<EtcdServer> {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-etcd-'));
  const [url, peerUrl] = [await freeUrl(), await freeUrl()];
  const dataDir = join(folder, 'data');
  let child: ChildProcess | undefined;
  const server: EtcdServer = {
    url,
    pause: () => freeze(child!.pid!),
    resume: () => void child?.kill('SIGCONT'),
    async kill() {
      if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
      const exit = once(child, 'exit');
      child.kill('SIGKILL');
      await exit;
    },
    async start() {
      child = spawn('etcd', [...etcdArguments(dataDir, url, peerUrl), ...flags(url)], { stdio: 'ignore' });
      await eventually(async () => {
        const response = await fetch(`${url}/health`);
        if (!(await response.text()).includes('"true"')) throw new Error('etcd is not healthy yet');
      });
    },
    etcdctl: (...args) => promisify(execFile)('etcdctl', ['--endpoints', url, ...args]),
    async snapshot() {
      const file = join(folder, 'snapshot');
      await server.etcdctl('snapshot', 'save', file);
      return async () => {
        await server.kill();
        rmSync(dataDir, { recursive: true });
        const member = [
          '--name',
          'one',
          '--initial-cluster',
          `one=${peerUrl}`,
          '--initial-advertise-peer-urls',
          peerUrl,
        ];
        await server.etcdctl('snapshot', 'restore', file, '--data-dir', dataDir, ...member);
        await server.start();
      };
    },
    async stop() {
      await server.kill();
      rmSync(folder, { recursive: true, force: true });
    },
  };
  await server.start();
  return server;
}

function etcdArguments(folder: string, url: string, peerUrl: string): string[] {
  return [
    ...['--name', 'one', '--data-dir', folder, '--log-level', 'error'],
    ...['--listen-client-urls', url, '--advertise-client-urls', url],
    ...['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl, '--initial-cluster', `one=${peerUrl}`],
    // Shorten the election timeout to 500 ms, so that etcd grants leases as short as one second.
    ...['--heartbeat-interval', '50', '--election-timeout', '500'],
  ];
}

async function freeUrl(): Promise<string> {
  return `http://127.0.0.1:${await freePort()}`;
}
