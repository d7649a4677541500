import { type Account, callGateways } from '../../core/clients/gateway-client/index.ts';
import { SITE } from '../../core/operations/site.ts';
import { consumeWith } from './consume.ts';
import { Link } from './link.ts';
import { toolsOf } from './tools.ts';

export type Site = ReturnType<typeof siteOf>;

export async function openWith(account: Account): Promise<Site> {
  const { site } = await callGateways(account, SITE.describe);
  return siteOf(new Link(account, site));
}

function siteOf(link: Link) {
  return {
    /** The site's name, as in its topics. */
    name: link.site,

    // Named consumers.
    /** Yields every stored reading at least once, in batches, and resumes where the consumer `name` last committed. */
    consume: consumeWith(link),

    // Coordination and shared state.
    ...toolsOf(link),

    /** Releases locks and leadership, ends consumers and watches, and aborts the requests in flight. Idempotent. */
    close: (): Promise<void> => link.close(),
    [Symbol.asyncDispose]: (): Promise<void> => link.close(),
  };
}
