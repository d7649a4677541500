import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import { type Call, callGateways, type Operation, type Output } from '../../../core/clients/gateway-client/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { responds, UNAVAILABLE } from '../../clients/site.ts';

export const hasSiteKey = (data: string): boolean => existsSync(join(data, 'secrets.json'));

/**
 * Asks a gateway for a change that must not depend on one. On a node, `offline` makes the change at the brokers if no gateway responds,
 * or only one that takes such changes from its own machine alone. It must be safe to repeat, since a gateway that fails may have begun it.
 */
export async function orOffline<Op extends Operation>(
  { data }: { data: string },
  op: Op,
  call: Call<Op>,
  offline: (revoke: typeof import('./revoke.ts')) => Promise<Output<Op, 'response'>>,
): Promise<Output<Op, 'response'>> {
  const endpoints = loadEndpoints(resolve(data));
  if (!hasSiteKey(data)) return callGateways(endpoints, op, call);
  try {
    for (const at of endpoints.gateways)
      if (await responds(at.http)) return await callGateways(endpoints, op, { ...call, at });
  } catch (error) {
    if (!UNAVAILABLE.has(codeOf(error)) && !messageOf(error).includes('has admin.localOnly set')) throw error;
  }
  return offline(await import('./revoke.ts'));
}
