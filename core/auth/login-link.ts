import { HOUR_MS } from '../base/time/units.ts';
import { derivedPassword, equalSecrets } from './passwords.ts';

/* A printed login link holds the time of its issue, signed with the console's access token. A command can thus make one without a request. */

const LIFETIME_MS = HOUR_MS;
/** The lifetime, for people. */
export const LOGIN_LINK_LIMIT = 'works for an hour, and not after a restart';

export function issueLinkToken(accessToken: string, nowMs: number): string {
  const issued = Math.ceil(nowMs).toString(36);
  return `${issued}.${derivedPassword(accessToken, 'console', `link/${issued}`).slice(0, 22)}`;
}

/** `uptimeMs` is monotonic, so that a step of the wall clock since the start does not void the links that are issued after it. */
export function isLinkTokenValid(accessToken: string, token: string, nowMs: number, uptimeMs: number): boolean {
  const issuedMs = Number.parseInt(token, 36);
  const ageMs = nowMs - issuedMs;
  const isRecent = Math.abs(ageMs) < LIFETIME_MS && ageMs <= uptimeMs;
  return isRecent && equalSecrets(token, issueLinkToken(accessToken, issuedMs));
}
