import { execFileSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { officialSource, RELEASE } from '../../bin/launcher/sources.js';

export const HOME = '/usr/lib/lattice';

export function run(program: string, ...args: string[]): string {
  return execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe' }).trim();
}

/** Puts bin/node and LICENSE in `target`, and returns a text naming their source: nodejs.org, or the folder in LATTICE_DEB_NODE. */
export async function addNode(
  architecture: string,
  target: string,
  work: string,
  source = officialSource({ platform: `linux-${architecture.replace('amd64', 'x64')}`, withLicense: true }),
): Promise<string> {
  const own = process.env['LATTICE_DEB_NODE'];
  const folder = own
    ? join(own, architecture)
    : join(await source.install(work, new AbortController().signal), '../..');
  for (const file of ['bin/node', 'LICENSE']) cpSync(join(folder, file), join(target, file), { dereference: true });
  return own ? 'a Node.js that its builder supplied' : `Node.js ${RELEASE} from nodejs.org`;
}
