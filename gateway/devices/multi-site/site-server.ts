import { createHash } from 'node:crypto';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { SiteGroup } from '../../cluster/transactions/index.ts';
import type { PeerId } from '../../cluster/transport/index.ts';
import type { Rpc } from '../../cluster/transport/rpc/index.ts';
import { siteRange, siteTransaction } from './methods.ts';
import { checkRange, checkTransaction } from './permitted.ts';

/** Returns a function that stops serving. */
export function serveSite(rpc: Rpc, group: SiteGroup, callers: ReadonlySet<PeerId>): () => void {
  const admit = (peer: PeerId): void => {
    if (!callers.has(peer))
      throw new LatticeError('COORDINATION_REJECTED', `${peer} does not belong to a configured site.`);
  };
  const stops = [
    rpc.handle(siteTransaction, async ({ id, transaction }, { peer, remainingMs, signal }) => {
      admit(peer);
      checkTransaction(transaction);
      const requestId = { client: clientOf(peer, id.client), sequence: id.sequence };
      return group.transaction(transaction, { timeoutMs: remainingMs, signal, requestId });
    }),
    rpc.handle(siteRange, async ({ range, limit }, { peer, remainingMs, signal }) => {
      admit(peer);
      checkRange(range);
      return group.range(range, { limit, timeoutMs: remainingMs, signal });
    }),
  ];
  return () => {
    for (const stop of stops) stop();
  };
}

/** The client id for deduplication, at most 64 characters. It covers the peer's name, so no peer can use another's request ids. */
function clientOf(peer: PeerId, client: string): string {
  return `site-${createHash('sha256').update(`${peer} ${client}`).digest('base64url')}`;
}
