import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { codeOf } from '../../../core/base/errors/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { responds, UNAVAILABLE } from '../../clients/site.ts';

export const hasSiteKey = (data: string): boolean => existsSync(join(data, 'secrets.json'));

/**
 * Asks the gateway for a change that must not depend on it. If the node's gateway is down, `offline` makes the change at the brokers
 * instead. The change must be safe to repeat, since a gateway that fails may have begun it.
 */
export async function orOffline<T>(
  { data }: { data: string },
  online: () => Promise<T>,
  offline: (revoke: typeof import('./revoke.ts')) => Promise<NoInfer<T>>,
): Promise<T> {
  if (!hasSiteKey(data)) return online();
  const [own] = loadEndpoints(resolve(data)).gateways;
  try {
    if (own !== undefined && (await responds(own.http))) return await online();
  } catch (error) {
    if (!UNAVAILABLE.has(codeOf(error))) throw error;
  }
  return offline(await import('./revoke.ts'));
}
