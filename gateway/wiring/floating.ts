import { networkInterfaces } from 'node:os';
import { loadEndpoints } from '../../core/site/local-mesh/index.ts';
import type { Needs } from './services.ts';

/**
 * Whether this node holds the site's floating IP address. Undefined if the site has none, or if some node runs no gateway: only gateways
 * report this, so the address could wrongly appear to have no holder.
 */
export function holdsFloatingAddress({ config: { admin } }: Needs): boolean | undefined {
  try {
    const mesh = admin?.meshDir === undefined ? undefined : loadEndpoints(admin.meshDir);
    if (mesh?.floatingAddress === undefined || mesh.nodes?.length !== mesh.gateways.length) return undefined;
    return Object.values(networkInterfaces())
      .flat()
      .some((each) => each?.address === mesh.floatingAddress);
  } catch {
    // The result goes into the site's report to its hub, which must still be sent if mesh.json is unreadable.
    return undefined;
  }
}
