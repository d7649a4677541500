import { AuditVerifier, auditLogError, type Trust, type Verdict } from '../../../core/auth/audit/verify.ts';
import { auditLogLines } from '../../cluster/audit-log/index.ts';
import type { Coordinator } from '../../cluster/coordination/index.ts';
import type { Job } from './types.ts';

export interface AuditVerifyOptions {
  schedule: string;
  group: Pick<Coordinator, 'range'>;
  /** The trusted root key; undefined while the site has no audit log to check. */
  trust: () => Trust | undefined;
  /** Receives the verification result, whether or not the audit log is valid. */
  publish: (verdict: Verdict) => void;
}

/** Verifies the audit log. Fails with LEDGER_INVALID, which names the first invalid entry. */
export function auditVerifyJob({ schedule, group, trust, publish }: AuditVerifyOptions): Job {
  return {
    name: 'ledger-verify',
    schedule,
    async run({ signal }) {
      const trusted = trust();
      if (trusted === undefined) return 'no audit log';
      const verifier = new AuditVerifier(trusted);
      for await (const line of auditLogLines(group)) {
        signal.throwIfAborted();
        if (!verifier.addLine(line)) break;
      }
      const verdict = verifier.verdict();
      publish(verdict);
      if (!verdict.ok) throw auditLogError(verdict);
      return `${verdict.count} entries, head ${verdict.headHash}`;
    },
  };
}
