import { execFileSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { downloadNode, type RuntimeSource } from '../../firmware-shim/flash/node-runtime.ts';
import { NODE_VERSION } from '../../firmware-shim/node-release.ts';

export const HOME = '/usr/lib/lattice';
const FILES = ['bin/node', 'LICENSE'];

export function run(program: string, ...args: string[]): string {
  return execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe' }).trim();
}

/** Puts bin/node and LICENSE in `target`, and returns a text naming their source: nodejs.org, or the folder in LATTICE_DEB_NODE. */
export async function addNode(
  architecture: string,
  target: string,
  work: string,
  source?: RuntimeSource,
): Promise<string> {
  const own = process.env['LATTICE_DEB_NODE'];
  const folder = own
    ? join(own, architecture)
    : await downloadNode(architecture === 'amd64' ? 'x64' : 'arm64', work, FILES, source);
  for (const file of FILES) cpSync(join(folder, file), join(target, file), { dereference: true });
  return own ? 'a Node.js that its builder supplied' : `Node.js ${NODE_VERSION} from nodejs.org`;
}
