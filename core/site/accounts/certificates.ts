import type { AccountDirectory } from '../../auth/index.ts';
import { DAY_MS } from '../../base/time/index.ts';

/** A client certificate is a problem from this long before its expiry. */
export const EXPIRY_WARNING_MS = 30 * DAY_MS;

/** When a device's client certificate expires. Undefined if it has none or that is revoked, and `unknown` if its record has no date for it. */
export function certificateExpiryMs(directory: AccountDirectory, device: string): number | 'unknown' | undefined {
  const { certificate, certificateExpiry, issue } = directory.records.get(device) ?? {};
  if (certificate === undefined || directory.isRevoked(device, issue)) return undefined;
  return certificateExpiry !== undefined && certificateExpiry.issue === issue ? certificateExpiry.atMs : 'unknown';
}
