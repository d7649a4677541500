import type { Endpoints } from '../../../core/local-mesh/index.ts';
import { publicKeysSchema } from '../../../gateway/admin/site-keys.ts';
import { askNodes } from '../../../server/client.ts';
import { nodeListSchema } from '../../../server/messages.ts';
import { askGateways } from '../../clients/ask-gateways.ts';

/** The keys that each node of a `serve` site, or else each gateway, runs with; none if it does not respond. */
export async function keyHolders(endpoints: Endpoints): Promise<{ name: string; keyState?: string | undefined }[]> {
  const { nodes, gateways } = endpoints;
  if (nodes !== undefined) {
    const list = await askNodes(endpoints, '/v1/nodes', { schema: nodeListSchema }).catch(() => undefined);
    return list?.nodes ?? nodes;
  }
  return Promise.all(
    gateways.map(async (gateway) => {
      const answer = await askGateways({ ...endpoints, gateways: [gateway] }, '/v1/admin/keys').catch(() => undefined);
      return { name: gateway.id, keyState: publicKeysSchema.safeParse(answer).data?.keyState };
    }),
  );
}
