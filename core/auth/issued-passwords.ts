import { derivedPassword, equalSecrets } from './passwords.ts';

/*
 * A password that is written to a device's card carries the number of its issue, the second in which it was made. So a card that was lost can
 * be locked out by a single number, "issued since", that the brokers keep for the device; and the plain derived password with it, which has
 * no number. Nothing else has to be stored.
 */
const FORM = /^(\d{1,12})\.([\w-]{32})$/;

export function issuedPassword(siteKey: string, device: string, issue: number): string {
  return `${issue}.${macOf(siteKey, device, issue)}`;
}

/** The issue of the device's password; undefined when it is another's, or none that was issued. */
export function issueOf(siteKey: string, device: string, password: string): number | undefined {
  const [, digits, mac] = FORM.exec(password) ?? [];
  if (digits === undefined || mac === undefined) return undefined;
  const issue = Number(digits);
  return equalSecrets(mac, macOf(siteKey, device, issue)) ? issue : undefined;
}

/** Whether a device that came with a password of that issue, or with one that has none, is locked out. `issuedSince` undefined: nobody is. */
export function isLockedOut(issue: number | undefined, issuedSince: number | undefined): boolean {
  return issuedSince !== undefined && (issue === undefined || issue < issuedSince);
}

/** No account can have this name, as names in topics have no slash. */
function macOf(siteKey: string, device: string, issue: number): string {
  return derivedPassword(siteKey, 'device', `issue/${issue}/${device}`);
}
