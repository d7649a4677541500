import { globSync, mkdirSync, mkdtempSync, promises, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { commitStagedSite, STAGING_FOLDER, settleStagedSite } from '../../../../cli/offline/data-folder/staged-site.ts';

it.each([0, 1, 2, 3, 4, 5])('leaves one whole site after a power cut at rename %i', async (renames) => {
  const dataDir = mkdtempSync(join(tmpdir(), 'lattice-staged-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const staged = join(dataDir, STAGING_FOLDER, 'site');
  mkdirSync(staged, { recursive: true });
  for (const name of ['a.json', 'b.json']) writeFileSync(join(dataDir, name), 'empty');
  for (const name of ['b.json', 'c.json']) writeFileSync(join(staged, name), 'restored');
  const read = (pattern: string) => globSync(join(dataDir, pattern)).map((path) => readFileSync(path, 'utf8'));
  const { rename } = promises;
  let left = renames;
  const spy = vi
    .spyOn(promises, 'rename')
    .mockImplementation((...paths) => (left-- > 0 ? rename(...paths) : Promise.reject(new Error('power cut'))));
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
  await expect(commitStagedSite(dataDir, staged).then(() => settleStagedSite(dataDir))).rejects.toThrow('power cut');
  left = Number.POSITIVE_INFINITY;
  await settleStagedSite(dataDir);
  const [empty, restored] = [
    ['empty', 'empty'],
    ['restored', 'restored'],
  ];
  expect([read('*.json'), read('*/**/*.json')]).toEqual(renames === 0 ? [empty, []] : [restored, empty]);
});
