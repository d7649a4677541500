import { PROTOCOL_VERSION } from '../protocol/versions.ts';
import { derivedPassword } from './passwords.ts';

/*
 * One of Lattice's own processes appends the protocol version to its derived password. MQTT 3.1.1 has no other field for it, and this way
 * a server of another version refuses the login before it acts on any request. Configuration files hold the password without the version,
 * so they stay valid after an upgrade.
 */
const SUFFIX = `~v${PROTOCOL_VERSION}`;

export const withVersion = (password: string): string => password + SUFFIX;
export const hasVersion = (password: string | undefined): boolean => password?.endsWith(SUFFIX) === true;
/** Removes any version, not only this one. */
export const withoutVersion = (password: string): string => password.replace(/~v\d+$/, '');

/** What a machine sends as its password. A device's has no version, since devices work with every version. */
export function loginPassword(...[siteKey, role, name]: Parameters<typeof derivedPassword>): string {
  const password = derivedPassword(siteKey, role, name);
  return role === 'device' ? password : withVersion(password);
}
