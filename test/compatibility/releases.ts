import { execFileSync } from 'node:child_process';
import { existsSync, globSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { savedKeysDir } from '../../cli/offline/restore/saved-keys.ts';
import { errnoOf } from '../../core/base/errors/index.ts';

/** The commit of each release, oldest first. */
export const RELEASES: Record<string, string> = {
  '0.1.0': '2870be8',
  '0.2.0': 'ed01b6fe',
  '0.3.0': 'dbc86dfd',
  '0.4.0': 'fa452130',
  '0.5.0': 'ac15b4df',
  '0.6.0': '8768d9785',
  '0.7.0': '058cd8538',
};

export type Archive =
  `${'data' | 'serve' | 'serve-encrypted' | 'features' | 'copies' | 'hub' | 'shop' | 'aged' | 'snapshot' | 'snapshot-encrypted' | 'barn' | 'barn-hub' | 'trial' | 'fleet' | 'hand-written'}.tar.gz`;
type Fixture =
  | Archive
  | 'config'
  | 'surface.json'
  | 'outputs.json'
  | 'site.backup'
  | 'features.backup'
  | 'fleet.backup'
  | 'library.d.ts'
  | 'library-testing.d.ts'
  | 'dashboards.json.gz'
  | 'dashboards-embedded.json.gz';

/** Files left out of the archive, because they are rewritten at each start or specific to the recording machine. */
const EXCLUDED = [
  './cache',
  './logs',
  './config',
  './mesh.json',
  './shim.sock',
  './firmware.bin',
  'lock-*',
  'space.reserve',
];

/** The releases that have this fixture. */
export function releases(file: Fixture = 'data.tar.gz'): string[] {
  return Object.keys(RELEASES).filter((release) => existsSync(fixturePath(release, file)));
}

export function fixturePath(release: string, file: Fixture): string {
  return join(import.meta.dirname, 'releases', release, file);
}

/** Gives the test's user the recovery keys that the release's `lattice backup` saved. A link appears whole, also to parallel tests. */
export function useSavedKeys(release: string): void {
  mkdirSync(savedKeysDir(), { recursive: true });
  for (const file of globSync(join(fixturePath(release, 'config'), 'lattice/recovery-keys/*')))
    try {
      symlinkSync(file, join(savedKeysDir(), basename(file)));
    } catch (error) {
      if (errnoOf(error) !== 'EEXIST') throw error;
    }
}

/** The path of a backup file that `lattice restore` can open. */
export function backupOf(release: string, file: Extract<Fixture, `${string}.backup`>): string {
  useSavedKeys(release);
  return fixturePath(release, file);
}

/** The dashboards that the release pushed to Grafana, in both query languages. From 0.5.0, the embedded store has its own. */
export function releasedDashboards(release: string, isEmbedded = false): Dashboard[] {
  const own = fixturePath(release, 'dashboards-embedded.json.gz');
  const file = isEmbedded && existsSync(own) ? own : fixturePath(release, 'dashboards.json.gz');
  return JSON.parse(gunzipSync(readFileSync(file)).toString());
}

/** Extracts the release's data folder into an existing directory. */
export function extractData(release: string, directory: string, file: Archive = 'data.tar.gz'): void {
  execFileSync('tar', ['-xmzf', fixturePath(release, file), '-C', directory]);
}

/** Packs a data folder into a reproducible archive. Needs GNU tar. */
export function archiveData(directory: string, archive: string): void {
  const neutral = ['--sort=name', '--owner=0', '--group=0', '--numeric-owner', '--mtime=@0'];
  const excluded = EXCLUDED.map((name) => `--exclude=${name}`);
  execFileSync('tar', ['-czf', archive, ...neutral, ...excluded, '-C', directory, '.']);
}
