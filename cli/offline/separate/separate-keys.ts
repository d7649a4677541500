import {
  decryptSecret,
  encryptSecret,
  SECRET_PURPOSES,
  type SiteKeyRing,
  siteRootKey,
} from '../../../core/auth/index.ts';
import { systemClock as clock } from '../../../core/base/time/index.ts';
import { CLUSTER_KEYS } from '../../../gateway/admin/index.ts';
import {
  auditedTransaction,
  authorKey,
  ROOT_AUTHOR,
  replaceAuditRoot,
  revokeAuditAuthor,
} from '../../../gateway/cluster/audit-log/index.ts';
import type { OfflineKv } from '../../../gateway/cluster/bootstrap/index.ts';
import type { KeyValue } from '../../../gateway/cluster/coordination/index.ts';
import { separated } from '../../../gateway/features/restore.ts';

/** Re-encrypts a copied site's KV store with its new site key, and drops the original site's cluster members and credentials. */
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

/**
 * Whether the separated site keeps a KV entry. Leased entries and cluster state are dropped, except for the rollup progress: it describes
 * the stored readings, which the site keeps.
 */
function isKept({ key, leaseId }: KeyValue): boolean {
  return leaseId === '' && (!CLUSTER_KEYS.test(key) || key.startsWith('lattice/rollups/'));
}

/**
 * Re-encrypts each secret in `text` with the current site key. It finds secrets by trying to decrypt every long base64 string, and leaves
 * those that fail unchanged, so it works on text of any format.
 */
export function reencrypted(text: string, keys: SiteKeyRing): string {
  return text.replace(/[A-Za-z\d+/]{39,}=*/g, (secret) => {
    for (const purpose of SECRET_PURPOSES) {
      const plain = decryptSecret(purpose, secret, keys);
      if (plain !== undefined) return encryptSecret(purpose, plain, keys);
    }
    return secret;
  });
}
