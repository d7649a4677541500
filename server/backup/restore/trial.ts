import { join } from 'node:path';
import { stringify } from 'yaml';
import { writeFileAtomic } from '../../../core/files/index.ts';
import { loadSettings, saveEngines } from '../../../core/local-mesh/index.ts';
import { TRIAL_FILE, TRIAL_NOTICE } from '../../../core/trial/index.ts';

/** Marks a restored folder as a trial copy. Removes the engines and folders that it may not use, so that it can start without them. */
export async function markTrial(dataDir: string): Promise<void> {
  await writeFileAtomic(join(dataDir, TRIAL_FILE), `${TRIAL_NOTICE}\n`);
  await saveEngines(dataDir, {});
  const { file, sections } = loadSettings(dataDir);
  for (const section of Object.values(sections))
    for (const key of ['store', 'copies', 'agreement', 'dataDir']) delete Object(section)[key];
  await writeFileAtomic(file, stringify(sections));
}
