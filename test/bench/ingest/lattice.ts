import { mkdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { eventually } from '../../../cli/clients/eventually.ts';
import { type Endpoints, trustEndpoints } from '../../../core/site/local-mesh/index.ts';
import { isRunning, TestMesh } from '../../support/mesh.ts';
import { endWithParent } from '../processes.ts';
import type { Side } from './side.ts';

const PROFILE_MS_MAX = 60_000;

/** Starts a mesh with `lattice up` or `lattice serve`, without devices. `profileTo` is a folder for CPU profiles. */
export async function startLattice(
  counts: { brokers: number; gateways: number } | 'serve',
  {
    folder,
    profileTo,
    settings,
    keyFile,
    args = [],
    env,
    entry = resolve(import.meta.dirname, '../../../bin/lattice.js'),
  }: {
    folder: string;
    profileTo?: string | undefined;
    settings?: object | undefined;
    keyFile?: string | undefined;
    args?: string[];
    env?: Record<string, string> | undefined;
    /** The program that runs `serve`. */
    entry?: string | undefined;
  },
): Promise<Side & { endpoints: Endpoints; dataDir: string; restart(): Promise<number> }> {
  const mesh = await TestMesh.prepare(folder);
  if (settings !== undefined) mesh.configure(settings);
  if (profileTo !== undefined) {
    const directory = resolve(profileTo);
    mkdirSync(directory, { recursive: true });
    mesh.env = { NODE_OPTIONS: `--cpu-prof --cpu-prof-dir=${directory}` };
  }
  Object.assign(mesh.env, env);
  const encryption = keyFile === undefined ? [] : ['--encryption-key-file', keyFile];
  if (counts === 'serve') {
    // Like an installation, run from the build if there is one.
    Object.assign(mesh, { command: 'serve', entry });
    await mesh.up(...encryption, ...args);
  } else
    await mesh.up(
      '--no-demo',
      '--brokers',
      String(counts.brokers),
      '--gateways',
      String(counts.gateways),
      ...encryption,
    );
  let forget = endWithParent(mesh.pid);
  const { endpoints } = mesh;
  trustEndpoints(endpoints);
  return {
    name: 'Lattice',
    endpoints,
    dataDir: mesh.dataDir,
    ports: endpoints.brokers.map(({ port }) => port),
    ca: endpoints.tlsRequired ? endpoints.ca : undefined,
    pids: [mesh.pid],
    store: endpoints.store,
    username: endpoints.username,
    password: endpoints.password,
    /** Restarts a node, and resolves with its new process id. */
    restart: async () => {
      await mesh.interrupt();
      forget();
      await mesh.up(...encryption);
      forget = endWithParent(mesh.pid);
      return mesh.pid;
    },
    stop: async () => {
      if (profileTo !== undefined) {
        await endAll([...endpoints.gateways, ...endpoints.brokers, endpoints.store].map(({ pid }) => pid));
      }
      await mesh.destroy();
      forget();
    },
  };
}

/** Stops the processes and waits for a clean exit, which writes their profiles but takes longer than `lattice up` would wait. */
async function endAll(pids: readonly number[]): Promise<void> {
  for (const pid of pids) process.kill(pid, 'SIGTERM');
  await eventually(() => {
    if (pids.some(isRunning)) throw new Error('A process does not end.');
  }, PROFILE_MS_MAX);
}
