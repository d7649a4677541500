import { allSiteKeys, isReleasePassword, parseBasicAuth, type SiteKeyRing } from '../../core/auth/index.ts';
import { type Release, resignRelease, siteArtifactKey } from '../../core/device/artifacts/index.ts';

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
