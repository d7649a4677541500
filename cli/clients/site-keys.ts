import { resolve } from 'node:path';
import { derivedPassword, issuedPassword, siteRootKey } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { Output } from '../../core/clients/gateway-client/index.ts';
import { type Release, signRelease, siteArtifactKey } from '../../core/device/artifacts/index.ts';
import { ADMIN } from '../../core/operations/admin.ts';
import { isContext } from '../../core/site/local-mesh/contexts.ts';
import { readSecrets } from '../../core/site/local-mesh/index.ts';
import { callSite } from './gateway-api.ts';

/** What is derived from the site key. None of it changes the site, so a node does it without a gateway. */
export interface SiteKeys {
  publicKeys(): Promise<Output<typeof ADMIN.publicKeys, 'response'>>;
  /** `issue` is the credential generation; without it, the result is the device's base password. */
  devicePassword(device: string, issue?: number): Promise<string>;
  signRelease(release: Output<typeof ADMIN.sign, 'body'>): Promise<Release>;
}

/** Uses the data folder's site key or, in a context, a gateway's. Throws USAGE. */
export function siteKeysOf(data: string): SiteKeys {
  const dataDir = resolve(data);
  const siteKey = readSecrets(dataDir)?.siteKey;
  if (siteKey !== undefined)
    return {
      publicKeys: async () => ({
        artifacts: siteArtifactKey(siteKey).publicKey,
        auditRoot: siteRootKey(siteKey).publicKey,
      }),
      devicePassword: async (device, issue) =>
        issue === undefined ? derivedPassword(siteKey, 'device', device) : issuedPassword(siteKey, device, issue),
      signRelease: async ({ manifest, chunks }) => signRelease(manifest, chunks, siteArtifactKey(siteKey)),
    };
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
