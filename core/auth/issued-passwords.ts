import { timingSafeEqual } from 'node:crypto';
import { derivedPassword } from './passwords.ts';

/*
 * A password written to a device's card includes an issue number: its creation time in Unix seconds. Brokers revoke a lost card
 * by storing one number per device, `issuedSince`, which also revokes the plain derived password.
 */
const FORM = /^(\d{1,12})\.([\w-]{32})$/;

export function issuedPassword(siteKey: string, device: string, issue: number): string {
  return `${issue}.${macOf(siteKey, device, issue)}`;
}

/** The password's issue number; undefined unless it is a valid issued password for this device. */
export function issueOf(siteKey: string, device: string, password: string): number | undefined {
  const [, digits, mac] = FORM.exec(password) ?? [];
  if (digits === undefined || mac === undefined) return undefined;
  const issue = Number(digits);
  // Both are 32 ASCII characters.
  return timingSafeEqual(Buffer.from(mac), Buffer.from(macOf(siteKey, device, issue))) ? issue : undefined;
}

/**
 * Whether a password created at `issue` is revoked by the cutoff `issuedSince`. Any cutoff revokes a password without a creation
 * time.
 */
export function isLockedOut(issue: number | undefined, issuedSince: number | undefined): boolean {
  return issuedSince !== undefined && (issue === undefined || issue < issuedSince);
}

/** The MAC part of a device's password. Its input has slashes, which account names cannot, so it never equals an account's password. */
function macOf(siteKey: string, device: string, issue: number): string {
  return derivedPassword(siteKey, 'device', `issue/${issue}/${device}`);
}
