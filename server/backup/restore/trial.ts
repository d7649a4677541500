import { join } from 'node:path';
import { stringify } from 'yaml';
import { allSiteKeys, generatePassword } from '../../../core/auth/index.ts';
import { writeFileAtomic } from '../../../core/files/index.ts';
import { loadSettings, rotatedKeys, saveEngines, updateKeys } from '../../../core/local-mesh/index.ts';
import { systemClock } from '../../../core/time/index.ts';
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

/** Marks a trial copy's own site key. Generated keys have no dot. */
const TRIAL_KEY_PREFIX = 'trial.';

/**
 * Gives a trial copy a site key of its own, unless it has one. Passwords, upload URLs, the login link and release signatures derive from
 * that key, so the real site accepts none that the copy issues.
 */
export async function rekeyTrial(dataDir: string): Promise<void> {
  await updateKeys(dataDir, (keys) =>
    allSiteKeys(keys).some((key) => key.startsWith(TRIAL_KEY_PREFIX))
      ? keys
      : {
          ...keys,
          ...rotatedKeys(keys, systemClock.wallMs(), 0, TRIAL_KEY_PREFIX + generatePassword() + generatePassword()),
        },
  );
}
