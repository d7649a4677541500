import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';

const FOLDER = join(import.meta.dirname, 'releases');

/** The commits of the recorded releases. */
export function releases(): string[] {
  return readdirSync(FOLDER);
}

export function fixturePath(release: string, file: 'data.tar.gz' | 'surface.json'): string {
  return join(FOLDER, release, file);
}

/** Extracts the release's data folder into an existing directory. */
export function extractData(release: string, directory: string): void {
  execFileSync('tar', ['-xmzf', fixturePath(release, 'data.tar.gz'), '-C', directory]);
}
