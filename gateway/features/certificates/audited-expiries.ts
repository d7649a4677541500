import { certificateExpiryMs } from '../../../core/accounts/index.ts';
import { auditedExpiriesMs } from '../../../migrations/certificates.ts';
import { changeAccount } from '../../admin/index.ts';
import { auditLogLines } from '../../cluster/audit-log/index.ts';
import { brokersOf } from '../../config.ts';
import type { Site } from '../../wiring/index.ts';

/** Dates the certificates of `devices`, whose accounts have no expiry for them, from the audit log. */
export async function recordAuditedExpiries(
  { config, cluster, authenticator }: Site,
  devices: string[],
): Promise<void> {
  if (devices.length === 0) return;
  const { directory } = authenticator;
  const records = devices.map((device) => [device, directory.records.get(device)] as const);
  const expiriesMs = await auditedExpiriesMs(auditLogLines(cluster.agreement.coordinator));
  for (const [device, record] of records) {
    const atMs = expiriesMs.get(device);
    if (!atMs || record?.issue === undefined || certificateExpiryMs(directory, device) !== 'unknown') continue;
    // Raises the account's version by only 1 ms, so that any concurrent change wins over this write.
    const dated = { ...record, certificateExpiry: { issue: record.issue, atMs }, updatedMs: record.updatedMs + 1 };
    await changeAccount({ ...config, brokers: brokersOf(config.broker) }, device, dated);
  }
}
