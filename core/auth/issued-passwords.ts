import { derivedPassword, equalSecrets } from './passwords.ts';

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
  return equalSecrets(mac, macOf(siteKey, device, issue)) ? issue : undefined;
}

/** `issue` is undefined for a plain derived password; `issuedSince` is undefined if there is no lock-out. */
export function isLockedOut(issue: number | undefined, issuedSince: number | undefined): boolean {
  return issuedSince !== undefined && (issue === undefined || issue < issuedSince);
}

/** Cannot collide with an account's password, because account names have no slash. */
function macOf(siteKey: string, device: string, issue: number): string {
  return derivedPassword(siteKey, 'device', `issue/${issue}/${device}`);
}
