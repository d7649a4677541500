import { resolve } from 'node:path';
import { LatticeError } from '../../core/errors/index.ts';
import { readSecrets } from '../../core/local-mesh/index.ts';
import { ADMIN } from '../../gateway/admin/operations.ts';
import { localSiteKeys, type SiteKeys } from '../../gateway/admin/site-keys.ts';
import { isContext } from './contexts.ts';
import { callSite } from './gateway-api.ts';

/** Uses the data folder's site key or, in a context, a gateway's. Throws USAGE. */
export function siteKeysOf(data: string): SiteKeys {
  const dataDir = resolve(data);
  const siteKey = readSecrets(dataDir)?.siteKey;
  if (siteKey !== undefined) return localSiteKeys(siteKey);
  if (!isContext(dataDir)) {
    throw new LatticeError(
      'USAGE',
      `${dataDir} has no site key; pass the mesh's data folder with --data, or run \`lattice login URL\`.`,
    );
  }
  return {
    publicKeys: () => callSite({ data }, ADMIN.publicKeys),
    devicePassword: async (device, issue) =>
      (await callSite({ data }, ADMIN.devicePassword, { body: { device, issue } })).password,
    signRelease: (body) => callSite({ data }, ADMIN.sign, { body }),
  };
}
