import { networkInterfaces } from 'node:os';
import { loadEndpoints } from '../../core/local-mesh/index.ts';
import type { Site } from './site.ts';

/** Whether this node holds the floating address. Undefined if there is none, or if a node without a gateway might hold it unreported. */
export function holdsFloatingAddress({ config: { admin } }: Site): boolean | undefined {
  try {
    const mesh = admin?.meshDir === undefined ? undefined : loadEndpoints(admin.meshDir);
    if (mesh?.floatingAddress === undefined || mesh.nodes?.length !== mesh.gateways.length) return undefined;
    return Object.values(networkInterfaces())
      .flat()
      .some((each) => each?.address === mesh.floatingAddress);
  } catch {
    // Ignores an unreadable mesh.json, which must not stop the site from sending its alerts to the hub.
    return undefined;
  }
}
