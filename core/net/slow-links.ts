import { getDefaultAutoSelectFamilyAttemptTimeout, setDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';

/** Allows for a round trip of over a second and a lost SYN, and leaves time for a second address within our connection timeouts. */
const ATTEMPT_MS = 2_500;

/**
 * When a host has several addresses, Node.js abandons a connection attempt after 250 ms and tries the next (nodejs/node#54359). Over
 * a slow IPv4-only link, a host that also has IPv6 is then unreachable. Each thread that opens connections must call this.
 */
export function allowSlowLinks(): void {
  setDefaultAutoSelectFamilyAttemptTimeout(Math.max(ATTEMPT_MS, getDefaultAutoSelectFamilyAttemptTimeout()));
}
