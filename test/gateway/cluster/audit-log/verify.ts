import { AuditVerifier, type Trust, type Verdict } from '../../../../core/auth/audit/verify.ts';
import type { Coordinator } from '../../../../core/coordination/types.ts';
import { auditLogLines } from '../../../../gateway/cluster/audit-log/read.ts';

export function verifyAuditLog(entries: Iterable<unknown>, trust: Trust): Verdict {
  const verifier = new AuditVerifier(trust);
  for (const entry of entries) if (!verifier.add(entry)) break;
  return verifier.verdict();
}

export async function verifyAuditLogOf(group: Pick<Coordinator, 'range'>, trust: Trust): Promise<Verdict> {
  const verifier = new AuditVerifier(trust);
  for await (const line of auditLogLines(group)) if (!verifier.addLine(line)) break;
  return verifier.verdict();
}
