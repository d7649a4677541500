import { decryptSecret, encryptSecret, SECRET_PURPOSES, type SiteKeyRing } from '../../../core/auth/index.ts';
import { systemClock as clock } from '../../../core/time/index.ts';
import { CLUSTER_KEYS } from '../../../gateway/admin/index.ts';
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
import { separated } from '../../../gateway/features/restore.ts';

/** Moves the KV store from the previous site keys to the present one, without the original's members and credentials. */
export async function separateKeys(kv: OfflineKv, keys: SiteKeyRing): Promise<void> {
  const log = { group: kv, clock, author: { name: ROOT_AUTHOR, key: siteRootKey(keys.siteKey) } };
  await replaceAuditRoot(log, keys);
  for (const { key } of kv.entries().filter((entry) => entry.key.startsWith(authorKey('')))) {
    if (key === authorKey(ROOT_AUTHOR)) await auditedTransaction(log, { act: 'site.separate', details: {} });
    else await revokeAuditAuthor(log, key.slice(authorKey('').length));
  }
  const kept = kv.entries().flatMap((entry) => (isKept(entry) ? separated(entry, keys) : []));
  const ownValue = ({ key, value }: KeyValue) =>
    /^lattice\/(?!ledger\/)/.test(key) ? reencrypted(value, keys) : value;
  await kv.reseed(kept.map((entry) => ({ ...entry, value: ownValue(entry) })));
}

/** Whether a KV entry survives the separation. The rollups' progress does, since the copy keeps its store. */
function isKept({ key, leaseId }: KeyValue): boolean {
  return leaseId === '' && (!CLUSTER_KEYS.test(key) || key.startsWith('lattice/rollups/'));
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
