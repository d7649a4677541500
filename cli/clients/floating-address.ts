import { codeOf, messageOf } from '../../core/base/errors/index.ts';
import { type Clock, delay } from '../../core/base/time/index.ts';
import type { NodeView } from '../../core/operations/node-api.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';

/** During a failover, no node or two nodes may hold the floating address, but for less than this time. */
const SETTLE_MS = 5_000;
/** The timeout for listing the nodes. It allows for the 5 s that the responding node waits for an offline peer. */
const LIST_TIMEOUT_MS = 15_000;

/** Why devices cannot rely on the floating address; undefined if one node holds it, or the site has none. */
export async function floatingFault(endpoints: Endpoints, clock: Clock): Promise<string | undefined> {
  if (endpoints.floatingAddress === undefined) return undefined;
  const [{ askNodes }, { nodeListSchema }] = await Promise.all([
    import('../../core/site/local-mesh/node-client.ts'),
    import('../../core/operations/node-api.ts'),
  ]);
  try {
    for (const deadlineMs = clock.monotonicMs() + SETTLE_MS; ; await delay(clock, 1_000)) {
      const { nodes, floatingAddress } = await askNodes(endpoints, '/v1/nodes', {
        schema: nodeListSchema,
        timeoutMs: LIST_TIMEOUT_MS,
      });
      const holders = nodes.filter(({ holdsFloatingAddress }) => holdsFloatingAddress).map(({ name }) => name);
      if (floatingAddress === undefined || isHeldOnce(nodes)) return undefined;
      if (clock.monotonicMs() >= deadlineMs) return holderWarning(floatingAddress, holders);
    }
  } catch (error) {
    // Report no fault if the nodes cannot be queried: a remote user may have access only to the gateways.
    if (['NODE_UNREACHABLE', 'VERSION_MISMATCH', 'AUTH_FAILED', 'USAGE'].includes(codeOf(error))) return undefined;
    return `The holder of the floating address ${endpoints.floatingAddress} is unknown: ${messageOf(error)}`;
  }
}

/** A node of another version does not say whether it holds the address, so it may be the holder. */
export function isHeldOnce(nodes: readonly NodeView[]): boolean {
  const holders = nodes.filter(({ holdsFloatingAddress }) => holdsFloatingAddress).length;
  return holders === 1 || (holders === 0 && nodes.some(({ mismatch }) => mismatch));
}

export function holderWarning(address: string, holders: readonly string[]): string {
  return holders.length === 0
    ? `No reachable node holds the floating address ${address}, so devices that use it cannot connect. On each node, run \`sudo lattice service install\` and see \`journalctl -u lattice-keepalived\`.`
    : `${holders.join(' and ')} each hold the floating address ${address}. Allow VRRP (IP protocol 112, multicast) between them.`;
}
