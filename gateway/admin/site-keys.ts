import {
  allSiteKeys,
  derivedPassword,
  isReleasePassword,
  issuedPassword,
  parseBasicAuth,
  type SiteKeyRing,
} from '../../core/auth/index.ts';
import { type Release, resignRelease, signRelease, siteArtifactKey } from '../../core/device/artifacts/index.ts';
import type { Output } from '../../core/gateway-client/index.ts';
import { siteRootKey } from '../cluster/audit-log/index.ts';
import type { ADMIN } from './operations.ts';

/** The operations that need the site key. A gateway performs them for a client that does not have the key. */
export interface SiteKeys {
  publicKeys(): Promise<Output<typeof ADMIN.publicKeys, 'response'>>;
  /** Derives a device's password. `issue` is the credential generation; without it, the result is the device's base password. */
  devicePassword(device: string, issue?: number): Promise<string>;
  signRelease(release: Output<typeof ADMIN.sign, 'body'>): Promise<Release>;
}

export function localSiteKeys(siteKey: string): SiteKeys {
  return {
    publicKeys: async () => ({
      artifacts: siteArtifactKey(siteKey).publicKey,
      auditRoot: siteRootKey(siteKey).publicKey,
    }),
    devicePassword: async (device, issue) =>
      issue === undefined ? derivedPassword(siteKey, 'device', device) : issuedPassword(siteKey, device, issue),
    signRelease: async ({ manifest, chunks }) => signRelease(manifest, chunks, siteArtifactKey(siteKey)),
  };
}

/**
 * Re-signs a release with the site key that the caller trusts: the one behind its download token, or else the current one. After
 * a key rotation, old releases thus stay usable, also for devices that are still on a previous key.
 */
export function releaseFor(keys: SiteKeyRing, release: Release, authorization: string | undefined): Release {
  const all = allSiteKeys(keys);
  if (all.length === 1 || !all.some((key) => siteArtifactKey(key).publicKey === release.publicKey)) return release;
  const login = parseBasicAuth(authorization);
  const own = login && all.find((key) => isReleasePassword(key, login.username, login.password));
  return resignRelease(release, siteArtifactKey(own ?? keys.siteKey));
}
