import { execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { checkOut } from '../compatibility/check-out.ts';

/** Bundles the shim of a commit, below `parent`, and returns the file. */
export function releasedShim(commit: string, parent: string): string {
  const folder = mkdtempSync(join(parent, 'release-'));
  const file = join(folder, 'shim.mjs');
  execFileSync(process.execPath, [checkOut(commit, folder), 'shim', '--bundle', file]);
  return file;
}
