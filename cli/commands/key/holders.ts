import { callGateways } from '../../../core/gateway-client/index.ts';
import type { Endpoints } from '../../../core/local-mesh/index.ts';
import { ADMIN } from '../../../gateway/admin/operations.ts';
import { askNodes } from '../../../server/client.ts';
import { nodeListSchema } from '../../../server/messages.ts';

/** The key state of each node of a `serve` site, or else of each gateway. Undefined for one that does not respond. */
export async function keyHolders(endpoints: Endpoints): Promise<{ name: string; keyState?: string | undefined }[]> {
  const { nodes, gateways } = endpoints;
  if (nodes !== undefined) {
    const list = await askNodes(endpoints, '/v1/nodes', { schema: nodeListSchema }).catch(() => undefined);
    return list?.nodes ?? nodes;
  }
  return Promise.all(
    gateways.map(async (at) => {
      const answer = await callGateways(endpoints, ADMIN.publicKeys, { at }).catch(() => undefined);
      return { name: at.id, keyState: answer?.keyState };
    }),
  );
}
