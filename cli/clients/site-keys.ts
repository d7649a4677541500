import { resolve } from 'node:path';
import { z } from 'zod';
import { releaseSchema } from '../../core/device/artifacts/index.ts';
import { LatticeError } from '../../core/errors/index.ts';
import { loadEndpoints, readSecrets } from '../../core/local-mesh/index.ts';
import { localSiteKeys, publicKeysSchema, type SiteKeys } from '../../gateway/admin/site-keys.ts';
import { askGateways } from './ask-gateways.ts';
import { isContext } from './contexts.ts';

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
  const ask = (path: string, body?: object) => askGateways(loadEndpoints(dataDir), `/v1/admin/${path}`, body);
  return {
    publicKeys: async () => publicKeysSchema.parse(await ask('keys')),
    devicePassword: async (device, issue) =>
      z.object({ password: z.string() }).parse(await ask('device-passwords', { device, issue })).password,
    signRelease: async (release) => releaseSchema.parse(await ask('signatures', release)),
  };
}
