import { fnv1a } from './fnv1a.ts';

export interface DeviceName {
  /** site/device, interned for fast lookups. */
  readonly key: string;
  /** FNV-1a of `key`. */
  readonly hash: number;
}

/** The cache is cleared at this size. */
const NAMES_MAX = 65_536;
const bySite = new Map<string, Map<string, DeviceName>>();
let count = 0;
let lastSite = '';
let lastDevice = '';
let last: DeviceName = { key: '/', hash: fnv1a('/') };

/**
 * Cached, because each reading needs the name in a dozen places: rebuilding and hashing it would take a third of a gateway's time
 * per reading.
 */
export function deviceName(site: string, device: string): DeviceName {
  if (device === lastDevice && site === lastSite) return last;
  const name = bySite.get(site)?.get(device) ?? newName(site, device);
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
  const name = { key, hash: fnv1a(key) };
  if (count++ >= NAMES_MAX) {
    bySite.clear();
    count = 1;
  }
  const names = bySite.get(site) ?? new Map<string, DeviceName>();
  bySite.set(site, names.set(device, name));
  return name;
}
