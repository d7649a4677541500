import { decryptSecret, encryptSecret, SECRET_PURPOSES, type SiteKeyRing } from '../../../core/auth/index.ts';
import { HUB_KEYS } from '../../../core/operations/hub.ts';
import { systemClock as clock } from '../../../core/time/index.ts';
import { CLUSTER_KEYS, releaseFor } from '../../../gateway/admin/index.ts';
import {
  auditedTransaction,
  authorKey,
  ROOT_AUTHOR,
  replaceAuditRoot,
  revokeAuditAuthor,
  siteRootKey,
} from '../../../gateway/cluster/audit-log/index.ts';
import type { OfflineKv } from '../../../gateway/cluster/bootstrap/index.ts';
import type { KeyValue } from '../../../gateway/cluster/coordination/index.ts';
import { restoredEntry } from '../../../gateway/collections/index.ts';
import { HEARTBEAT_KEY } from '../../../gateway/features/alerts/index.ts';
import { COLLECTIONS } from '../../../gateway/features/collections.ts';

export const BACKUPS_KEY = 'lattice/backups';

/** Moves the KV store from the previous site keys to the present one, without the original's members and credentials. */
export async function separateKeys(kv: OfflineKv, keys: SiteKeyRing): Promise<void> {
  const log = { group: kv, clock, author: { name: ROOT_AUTHOR, key: siteRootKey(keys.siteKey) } };
  await replaceAuditRoot(log, keys);
  for (const { key } of kv.entries().filter((entry) => entry.key.startsWith(authorKey('')))) {
    if (key === authorKey(ROOT_AUTHOR)) await auditedTransaction(log, { act: 'site.separate', details: {} });
    else await revokeAuditAuthor(log, key.slice(authorKey('').length));
  }
  const kept = kv
    .entries()
    .filter(isKept)
    .flatMap((entry) => restoredEntry(COLLECTIONS, entry, 'separate'));
  await kv.reseed(kept.map((entry) => ({ ...entry, value: ownValue(entry, keys) })));
}

function isKept({ key, leaseId }: KeyValue): boolean {
  if (leaseId !== '' || [HUB_KEYS.uplink, HEARTBEAT_KEY].includes(key) || key.startsWith(BACKUPS_KEY)) return false;
  // The store stays, and so does the progress of its rollups.
  return !CLUSTER_KEYS.test(key) || key.startsWith('lattice/rollups/');
}

function ownValue({ key, value }: KeyValue, keys: SiteKeyRing): string {
  const changed = (fields: object): string => JSON.stringify({ ...JSON.parse(value), ...fields });
  if (key.startsWith(HUB_KEYS.members)) return changed({ state: 'revoked' });
  if (key.startsWith('lattice/fleet/releases/artifacts/'))
    return changed({ release: releaseFor(keys, JSON.parse(value).release, undefined) });
  return /^lattice\/(?!ledger\/)/.test(key) ? reencrypted(value, keys) : value;
}

/** Encrypts each secret in the text with the present key. Only a real secret decrypts, so no record's layout need be known. */
export function reencrypted(text: string, keys: SiteKeyRing): string {
  return text.replace(/[A-Za-z\d+/]{39,}=*/g, (secret) => {
    for (const purpose of SECRET_PURPOSES) {
      const plain = decryptSecret(purpose, secret, keys);
      if (plain !== undefined) return encryptSecret(purpose, plain, keys);
    }
    return secret;
  });
}
