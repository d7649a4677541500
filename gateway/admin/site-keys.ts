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

/** What commands need from the site key. A gateway performs it for a client that has no key. */
export interface SiteKeys {
  publicKeys(): Promise<Output<typeof ADMIN.publicKeys, 'response'>>;
  /** Without an issue number, the plain derived password. */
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
 * A release that one of the site's keys signed, with the signature that the authenticated caller trusts: that of the key behind
 * its download token, or else of the current key. So a rotation strands neither old releases nor devices that have yet to move.
 */
export function releaseFor(keys: SiteKeyRing, release: Release, authorization: string | undefined): Release {
  const all = allSiteKeys(keys);
  if (all.length === 1 || !all.some((key) => siteArtifactKey(key).publicKey === release.publicKey)) return release;
  const login = parseBasicAuth(authorization);
  const own = login && all.find((key) => isReleasePassword(key, login.username, login.password));
  return resignRelease(release, siteArtifactKey(own ?? keys.siteKey));
}
