import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { checkOut } from '../compatibility/check-out.ts';
import { PEER_CACHE } from './peers.ts';

/** The bundled shim of a commit. It is cached, since building it needs that commit's own libraries. */
export function releasedShim(commit: string): string {
  const file = join(PEER_CACHE, `shim-${commit}.mjs`);
  if (existsSync(file)) return file;
  mkdirSync(PEER_CACHE, { recursive: true });
  const folder = mkdtempSync(join(PEER_CACHE, 'release-'));
  try {
    execFileSync(process.execPath, [checkOut(commit, folder), 'shim', '--bundle', join(folder, 'shim.mjs')]);
    renameSync(join(folder, 'shim.mjs'), file);
    return file;
  } finally {
    rmSync(folder, { recursive: true });
  }
}
