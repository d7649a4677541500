import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { allSiteKeys, decodeStoredAccount } from '../core/auth/index.ts';
import { messageOf } from '../core/base/errors/index.ts';
import { existsMirrored, jsonFields, MIRROR_SUFFIX, readMirrored, removeMirrored } from '../core/base/files/index.ts';
import { cachesOfMesh } from '../core/site/accounts/index.ts';
import {
  hasCounts,
  LAYOUT_VERSION,
  readCounts,
  readSecrets,
  rekeyTrial,
  saveCounts,
  saveSecrets,
  secretsPath,
  siteDirOf,
} from '../core/site/local-mesh/index.ts';
import { isTrialFolder } from '../core/site/trial/index.ts';

/*
 * The top folder of `lattice up` and `lattice serve`. These functions run at each start, under the folder's lock and before any part opens
 * its data. Each step finds its own work and ends with one atomic write, so the next start completes an interrupted one.
 */

type Warn = (message: string) => void;

/** Call it after the mirrored files have been repaired. */
export async function migrateMeshFolder(dataDir: string, warn: Warn): Promise<void> {
  await removeHalfAuthority(dataDir);
  // A trial copy that release 0.6.0 restored still has the real site's key.
  if (isTrialFolder(dataDir) && readSecrets(dataDir)) await rekeyTrial(dataDir);
  // A node must start on a full disk, since it still raises alarms.
  await raiseLayout(dataDir).catch((error) => warn(`Could not upgrade layout.json: ${messageOf(error)}`));
}

/** Makes releases up to 0.7.0 refuse the folder, whose rules and accounts they would misread. */
async function raiseLayout(dataDir: string): Promise<void> {
  const counts = readCounts(dataDir);
  if (counts && jsonFields(readMirrored(join(dataDir, 'layout.json')))['version'] !== LAYOUT_VERSION)
    await saveCounts(dataDir, counts);
}

/** Releases up to 0.6.0 wrote a new CA's certificate before its key. Nobody trusts such a certificate in a folder that never ran. */
async function removeHalfAuthority(dataDir: string): Promise<void> {
  const fileOf = (name: string): string => join(siteDirOf(dataDir), name);
  const hasGoneFurther = hasCounts(dataDir) || ['ca.key', 'node.json'].map(fileOf).some(existsMirrored);
  if (!hasGoneFurther && existsSync(fileOf('ca.crt'))) await removeMirrored(fileOf('ca.crt'));
}

/**
 * Repairs a secrets.json from before mirrors, so call it before the file gets one. An account record decrypts only with the right key, so
 * trying each bit finds a single flipped bit in the site key.
 */
export async function correctSiteKey(dataDir: string, warn: Warn): Promise<void> {
  const path = secretsPath(dataDir);
  if (!existsSync(path) || existsSync(path + MIRROR_SUFFIX)) return;
  const secrets = readSecrets(dataDir);
  const messages = cachesOfMesh(dataDir).flatMap((cache) => (typeof cache === 'string' ? [] : [...cache]));
  const record = messages.find(([topic]) => topic.startsWith('lattice/v1/'));
  if (secrets === undefined || record === undefined) return;
  const opens = (key: string): boolean => {
    try {
      decodeStoredAccount(key, ...record);
      return true;
    } catch {
      return false;
    }
  };
  const siteKey = allSiteKeys(secrets).some(opens) ? undefined : oneBitAway(secrets.siteKey).find(opens);
  if (siteKey === undefined) return;
  await saveSecrets(dataDir, { ...secrets, siteKey });
  warn(`${path} was damaged; corrected its site key.`);
}

function oneBitAway(text: string): string[] {
  return [...text].flatMap((character, at) =>
    [1, 2, 4, 8, 16, 32, 64].map(
      (bit) => text.slice(0, at) + String.fromCharCode(character.charCodeAt(0) ^ bit) + text.slice(at + 1),
    ),
  );
}
