/**
 * Releases up to 0.6.0 recorded a client certificate's expiry only in the audit log. Returns the expiry of each device's latest
 * certificate from the log's lines, for the gateway to copy into the account record.
 */
export async function auditedExpiriesMs(lines: AsyncIterable<string>): Promise<Map<string, number>> {
  const expiriesMs = new Map<string, number>();
  for await (const line of lines) {
    const details = line.includes('"certificateExpiresAt"') ? JSON.parse(line).details : undefined;
    if (details?.certificateExpiresAt) expiriesMs.set(details.device, Date.parse(details.certificateExpiresAt));
  }
  return expiriesMs;
}
