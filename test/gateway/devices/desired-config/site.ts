import { createSigningKey } from '../../../../core/auth/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { type AuditEntry, auditLogLines, beginAuditLog } from '../../../../gateway/cluster/audit-log/index.ts';
import type { Coordinator } from '../../../../gateway/cluster/coordination/index.ts';
import { Fleet } from '../../../../gateway/devices/desired-config/index.ts';
import { verifyAuditLogOf } from '../../cluster/audit-log/verify.ts';

export const ROOT = { name: 'root', key: createSigningKey() };
export const SCOPE = 'home/leader';

/** A site's audit log, initialized by ROOT, and a Fleet that writes to it. */
export async function openSite(name: string, group: Coordinator) {
  await beginAuditLog({ group, clock: systemClock, author: ROOT });
  return {
    group,
    fleet: new Fleet({ site: name, group, clock: systemClock, random: seededRandom(name), changeTimeoutMs: 2_000 }),
    async acts(): Promise<AuditEntry[]> {
      const entries: AuditEntry[] = [];
      for await (const line of auditLogLines(group, 2)) entries.push(JSON.parse(line));
      return entries;
    },
    verdict: () => verifyAuditLogOf(group, { rootKey: ROOT.key.publicKey }),
  };
}
