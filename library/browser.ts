import { LatticeError } from '../core/base/errors/index.ts';
import type { Fetch } from '../core/clients/gateway-client/index.ts';
import type { SiteLogin } from './site/login.ts';
import { openWith, type Site } from './site/site.ts';

/* What a bundler gets for a browser. The browser checks certificates, so a login's `ca` has no effect. */

export { LatticeError };

/** Without credentials, a refused password cannot make the browser ask for one, or send one that it remembers. */
const plainFetch: Fetch = (url, init) => fetch(url, { ...init, credentials: 'omit', redirect: 'error' });

export async function openSite({ apiUrl, apiUrls = [], username, password, signal }: SiteLogin = {}): Promise<Site> {
  const urls = [...new Set([...(apiUrl ? [apiUrl] : []), ...apiUrls])];
  if (urls.length === 0 || !urls.every((url) => /^https?:/.test(url) && URL.canParse(url)) || !username || !password)
    throw new LatticeError(
      'CONFIG_INVALID',
      'A page needs username, password, and an apiUrl such as https://site.example:8181.',
    );
  const account = { username, password, gateways: urls.map((http) => ({ http })), fetch: plainFetch };
  return openWith(account, signal).catch((cause) => {
    if (cause?.code !== 'UNREACHABLE') throw cause;
    // A browser does not tell a page why a request failed.
    const remedy = `Check the address and its certificate, and run \`lattice site set --allowed-origin ${location.origin}\`.`;
    throw new LatticeError('UNREACHABLE', cause.message, { cause, remedy });
  });
}
