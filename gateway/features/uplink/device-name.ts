import { createHash } from 'node:crypto';
import { isMeshName, MEASUREMENTS, type Point } from '../../../core/protocol/index.ts';

/**
 * A device's name at the hub. A site may store readings under several `site` tags, but the hub gives them all one, so a device whose tag is
 * not `ownSite` becomes `SITE..DEVICE`. A name that would be ambiguous or too long ends in `...` and a 96-bit hash.
 */
export function deviceAtHub(ownSite: string, site: string, device: string): string {
  const name = site === ownSite ? device : `${site}..${device}`;
  const separators = name.match(/\.(?=\.)/g)?.length ?? 0;
  if (separators === (site === ownSite ? 0 : 1) && isMeshName(name)) return name;
  const hash = createHash('sha256').update(JSON.stringify([site === ownSite || site, device]));
  return `${name.replace(/[^\w.-]/g, '_').slice(0, 45)}...${hash.digest('base64url').slice(0, 16)}`;
}

/** Prepares a reading for sending to the hub: its only tag is `device`, set to the name that the device has at the hub. */
export function pointForHub(ownSite: string, { tags, fields, timeNs }: Omit<Point, 'measurement'>): Point {
  const device = deviceAtHub(ownSite, tags['site'] ?? '', tags['device'] ?? '');
  return { measurement: MEASUREMENTS.reading, tags: { device }, fields, timeNs };
}
