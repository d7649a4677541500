import { certificateExpiryMs } from '../../../core/accounts/index.ts';
import { changeAccount } from '../../admin/index.ts';
import { auditLogLines } from '../../cluster/audit-log/index.ts';
import { brokersOf } from '../../config.ts';
import type { Site } from '../../wiring/index.ts';

/** Release 0.6.0 recorded a certificate's expiry only in the audit log. Copies it from there into the accounts of `devices`. */
export async function recordAuditedExpiries(
  { config, cluster, authenticator }: Site,
  devices: string[],
): Promise<void> {
  if (cluster.agreement === undefined || devices.length === 0) return;
  const { directory } = authenticator;
  const records = devices.map((device) => [device, directory.records.get(device)] as const);
  const expiriesMs = new Map<string, number>();
  for await (const line of auditLogLines(cluster.agreement.coordinator)) {
    const details = line.includes('"certificateExpiresAt"') ? JSON.parse(line).details : undefined;
    if (details?.certificateExpiresAt) expiriesMs.set(details.device, Date.parse(details.certificateExpiresAt));
  }
  for (const [device, record] of records) {
    const atMs = expiriesMs.get(device);
    if (!atMs || record?.issue === undefined || certificateExpiryMs(directory, device) !== 'unknown') continue;
    // Raises the account's version by only 1 ms, so that any concurrent change wins over this write.
    const dated = { ...record, certificateExpiry: { issue: record.issue, atMs }, updatedMs: record.updatedMs + 1 };
    await changeAccount({ ...config, brokers: brokersOf(config.broker) }, device, dated);
  }
}
