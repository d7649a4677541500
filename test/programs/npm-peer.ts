import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { PEER_CACHE } from '../support/peers.ts';

/** Installs packages (`NAME@VERSION`) into the peers' cache unless they are there, and returns their node_modules folder. */
export async function npmPeer(...packages: string[]): Promise<string> {
  const folder = join(PEER_CACHE, packages.join('+').replaceAll('/', '-'));
  if (!existsSync(folder)) {
    if (process.env['LATTICE_TEST_INSTALL'] === '0')
      throw new Error(`Missing peer. Run: npm install --ignore-scripts --prefix ${folder} ${packages.join(' ')}`);
    mkdirSync(PEER_CACHE, { recursive: true });
    const partial = mkdtempSync(`${folder}.`);
    try {
      await promisify(execFile)('npm', ['install', '--ignore-scripts', '--no-audit', '--prefix', partial, ...packages]);
      if (!existsSync(folder)) renameSync(partial, folder);
    } finally {
      rmSync(partial, { recursive: true, force: true });
    }
  }
  return join(folder, 'node_modules');
}
