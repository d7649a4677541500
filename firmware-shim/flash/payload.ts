import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { VERSION } from '../../core/version.ts';
import { nodeRuntime } from './node-runtime.ts';
import { type Payload, sha256 } from './plan/plan.ts';
import { bundleShim } from './shim-bundle.ts';

export const SCRIPTS = [
  'install.sh',
  'status.sh',
  'lattice-status.service',
  'lattice-status.timer',
  'lattice-install.service',
  'lattice-shim.service',
  'lattice-reboot.path',
  'lattice-reboot.service',
  'lattice-sensors.path',
  'lattice-sensors.service',
  'lattice-watchdog.conf',
];

/** The files common to all cards: the shim, Node and the installer. Rejects with RUNTIME_UNAVAILABLE. */
export async function makePayload(cacheDir: string, nodeBinary: string | undefined): Promise<Payload> {
  const [node, shim] = await Promise.all([nodeRuntime(cacheDir, nodeBinary), bundleShim()]);
  const scripts = await Promise.all(
    SCRIPTS.map(async (name) => [name, await readFile(new URL(`card/${name}`, import.meta.url))] as const),
  );
  // Content hashes let this release install next to a running one of the same version.
  const release = `${VERSION}-${sha256(Buffer.from(shim)).slice(0, 8)}-${sha256(node).slice(0, 8)}`;
  return {
    ...Object.fromEntries(scripts),
    release: Buffer.from(`${release}\n`),
    'shim.mjs.gz': await promisify(gzip)(shim),
    'node.gz': node,
  };
}
