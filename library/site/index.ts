import { hostOf, isLoopback, isWildcard, tlsUrl, withHost } from '../../core/net/index.ts';
import { accountOf } from '../http.ts';
import { findLogin, type SiteLogin } from './login.ts';
import { openWith, type Site } from './site.ts';

/**
 * Opens a client for a site. Without a login, it uses the first of: LATTICE_LOGIN; LATTICE_URL, LATTICE_USERNAME and LATTICE_PASSWORD;
 * the login that `lattice login` saved; the site in `./.lattice`. Rejects with CONFIG_INVALID, AUTH_FAILED, CERTIFICATE_INVALID or UNREACHABLE.
 */
export async function openSite(login: SiteLogin = {}): Promise<Site> {
  const found = findLogin(login, process.env);
  const account = accountOf(found);
  return openWith(account, login.signal, ({ gateways }) => {
    // Only the CA can prove that an address which the user did not name belongs to the site, and may get the password.
    if (found.ca === undefined && found.caFile === undefined) return [];
    const peer = hostOf(account.gateways[0]?.http as string);
    const isOwn = (url: string): boolean => isLoopback(hostOf(url)) || isWildcard(hostOf(url));
    return gateways.map(({ http }) => tlsUrl(isOwn(http) ? withHost(http, peer) : http));
  });
}
