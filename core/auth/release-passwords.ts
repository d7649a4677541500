import { createHmac } from 'node:crypto';
import { issuedPassword } from './issued-passwords.ts';
import { derivedPassword, equalSecrets } from './passwords.ts';

/*
 * A device downloads releases with a password derived from its real one and valid for nothing else, because the download may use
 * plain HTTP. It keeps the issue number prefix, if any.
 */
const ISSUE = /^(\d{1,12})\./;

export function releasePassword(devicePassword: string): string {
  const mac = createHmac('sha256', devicePassword).update('lattice/v1/releases').digest('base64url');
  return `${ISSUE.exec(devicePassword)?.[0] ?? ''}${mac}`;
}

export function releaseIssueOf(password: string): number | undefined {
  const digits = ISSUE.exec(password)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

export function isReleasePassword(siteKey: string, device: string, password: string): boolean {
  // Reject names with a slash, which could make a revoked issued password pass as a plain derived one.
  if (device.includes('/')) return false;
  const issue = releaseIssueOf(password);
  const own = issue === undefined ? derivedPassword(siteKey, 'device', device) : issuedPassword(siteKey, device, issue);
  return equalSecrets(password, releasePassword(own));
}
