import { cachesOfMesh } from '../../../core/accounts/index.ts';
import { allSiteKeys, decodeStoredAccount } from '../../../core/auth/index.ts';
import { readSecrets, saveSecrets } from '../../../core/local-mesh/index.ts';

/**
 * Repairs a secrets.json without a mirror, as from an older release. An account record decrypts only with the right key, so
 * trying each bit finds a single flipped bit in the site key. Resolves with whether the key was corrected.
 */
export async function correctSiteKey(dataDir: string): Promise<boolean> {
  const secrets = readSecrets(dataDir);
  const messages = cachesOfMesh(dataDir).flatMap((cache) => (typeof cache === 'string' ? [] : [...cache]));
  const record = messages.find(([topic]) => topic.startsWith('lattice/v1/'));
  if (secrets === undefined || record === undefined) return false;
  const opens = (key: string): boolean => {
    try {
      decodeStoredAccount(key, ...record);
      return true;
    } catch {
      return false;
    }
  };
  const siteKey = allSiteKeys(secrets).some(opens) ? undefined : oneBitAway(secrets.siteKey).find(opens);
  if (siteKey !== undefined) await saveSecrets(dataDir, { ...secrets, siteKey });
  return siteKey !== undefined;
}

function oneBitAway(text: string): string[] {
  return [...text].flatMap((character, at) =>
    [1, 2, 4, 8, 16, 32, 64].map(
      (bit) => text.slice(0, at) + String.fromCharCode(character.charCodeAt(0) ^ bit) + text.slice(at + 1),
    ),
  );
}
