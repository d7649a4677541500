import { Cache } from '../../base/structures/index.ts';
import { fnv1a } from '../fnv1a.ts';

export interface DeviceName {
  /** site/device, interned for fast lookups. */
  readonly key: string;
  /** FNV-1a of `key`. */
  readonly hash: number;
}

/** Keyed by device name alone. If two sites have a device of one name, the latest entry replaces the other. */
const names = new Cache<string, DeviceName & { site: string }>(20_000);
let lastSite = '';
let lastDevice = '';
let last: DeviceName = { key: '/', hash: fnv1a('/') };

/**
 * Cached, because each reading needs the name in a dozen places: rebuilding and hashing it would take a third of a gateway's time
 * per reading.
 */
export function deviceName(site: string, device: string): DeviceName {
  if (device === lastDevice && site === lastSite) return last;
  const known = names.get(device);
  const name = known?.site === site ? known : newName(site, device);
  lastSite = site;
  lastDevice = device;
  last = name;
  return name;
}

export function deviceKey(site: string, device: string): string {
  return deviceName(site, device).key;
}

function newName(site: string, device: string): DeviceName {
  const key = `${site}/${device}`;
  const name = { site, key, hash: fnv1a(key) };
  names.set(device, name);
  return name;
}
