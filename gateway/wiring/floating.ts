import { networkInterfaces } from 'node:os';
import { loadEndpoints } from '../../core/local-mesh/index.ts';
import type { Site } from './site.ts';

/** Undefined without a floating address, or if a node that has no gateway to report it might hold it. */
export function holdsFloatingAddress({ config: { admin } }: Site): boolean | undefined {
  try {
    const mesh = admin?.meshDir === undefined ? undefined : loadEndpoints(admin.meshDir);
    if (mesh?.floatingAddress === undefined || mesh.nodes?.length !== mesh.gateways.length) return undefined;
    return Object.values(networkInterfaces())
      .flat()
      .some((each) => each?.address === mesh.floatingAddress);
  } catch {
    // An unreadable mesh.json must not keep the alerts from the hub.
    return undefined;
  }
}
