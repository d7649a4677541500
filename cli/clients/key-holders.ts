import { systemClock as clock, delay } from '../../core/base/time/index.ts';
import { callGateways } from '../../core/clients/gateway-client/index.ts';
import { ADMIN } from '../../core/operations/admin.ts';
import { nodeListSchema } from '../../core/operations/node-api.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';
import { askNodes } from '../../core/site/local-mesh/node-client.ts';

const WAIT_MS = 120_000;
const POLL_MS = 500;

interface KeyHolder {
  name: string;
  keyState?: string | undefined;
}

/** The key state of each node of a `serve` site, or else of each gateway. Undefined for one that does not respond. */
export async function keyHolders(endpoints: Endpoints): Promise<KeyHolder[]> {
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

/** Waits for the `online` holders to run with `keyState`. `pending` names all that do not, and `isLate` says whether one was online. */
export async function awaitHolders(
  endpoints: Endpoints,
  online: readonly KeyHolder[],
  keyState: string,
): Promise<{ pending: string[]; isLate: boolean }> {
  for (const deadlineMs = clock.monotonicMs() + WAIT_MS; ; await delay(clock, POLL_MS)) {
    const pending = (await keyHolders(endpoints)).flatMap((each) => (each.keyState === keyState ? [] : each.name));
    const isLate = online.some(({ name }) => pending.includes(name));
    if (!isLate || clock.monotonicMs() >= deadlineMs) return { pending, isLate };
  }
}
