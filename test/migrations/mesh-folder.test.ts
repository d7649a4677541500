import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { allSiteKeys } from '../../core/auth/index.ts';
import { checkJsonVersion } from '../../core/base/files/index.ts';
import { readCounts, readSecrets, repairMeshFiles } from '../../core/site/local-mesh/index.ts';
import { isTrialFolder } from '../../core/site/trial/index.ts';
import { migrateMeshFolder } from '../../migrations/mesh-folder.ts';
import { type Archive, extractData } from '../compatibility/releases.ts';
import { scratchFolder } from '../core/base/wal/support.ts';
import { cutsOf } from '../support/power-cuts.ts';

async function start(dataDir: string): Promise<void> {
  await repairMeshFiles(dataDir, undefined);
  await migrateMeshFolder(dataDir, expect.unreachable);
}

it.each<[string, Archive]>([
  ['0.1.0', 'data.tar.gz'],
  ['0.6.0', 'shop.tar.gz'],
  ['0.6.0', 'trial.tar.gz'],
])('upgrades the folder of %s in %s, with a power cut at any write', async (release, archive) => {
  const dataDir = await scratchFolder();
  extractData(release, dataDir, archive);
  // The parts' folders play no role, and would be copied at each cut.
  for (const name of readdirSync(dataDir))
    if (/^(broker|gateway|store|shim)/.test(name)) rmSync(join(dataDir, name), { recursive: true });
  const [counts, { siteKey }, isTrial] = [readCounts(dataDir), readSecrets(dataDir)!, archive === 'trial.tar.gz'];
  await repairMeshFiles(dataDir, undefined);

  const cuts = await cutsOf(dataDir, () => start(dataDir));
  expect(cuts.map(({ at }) => at)).toContain('after rename layout.json');
  for (const { at, folder } of cuts) {
    await start(folder);
    expect(JSON.parse(readFileSync(join(folder, 'layout.json'), 'utf8')), at).toEqual({ version: 2, ...counts });
    expect([isTrialFolder(folder), allSiteKeys(readSecrets(folder)!)], at).toEqual([
      isTrial,
      isTrial ? [expect.stringMatching(/^trial\./), siteKey] : [siteKey],
    ]);
  }
  // The check that release 0.7.0 makes before it starts.
  await expect(checkJsonVersion(join(dataDir, 'layout.json'), [1, 'trial'])).rejects.toMatchObject({
    code: 'FORMAT_UNSUPPORTED',
  });
  const again = await cutsOf(dataDir, () => start(dataDir));
  expect(again.filter(({ at }) => at.includes('rename'))).toEqual([]);
});
