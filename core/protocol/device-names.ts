import { fnv1a } from './fnv1a.ts';

/** A device among those of all sites. */
export interface DeviceName {
  /** site/device; always the same text, which is quick to look up. */
  readonly key: string;
  /** FNV-1a of it. */
  readonly hash: number;
}

/** Begun anew at the bound. */
const NAMES_MAX = 65_536;
const bySite = new Map<string, Map<string, DeviceName>>();
let count = 0;
let lastSite = '';
let lastDevice = '';
let last: DeviceName = { key: '/', hash: fnv1a('/') };

/**
 * The name of a device. A reading asks for it in a dozen places, mostly one after the other, and to put it together and to hash it there each time
 * would take a third of what a gateway does for a reading.
 */
export function deviceName(site: string, device: string): DeviceName {
  if (device === lastDevice && site === lastSite) return last;
  const name = bySite.get(site)?.get(device) ?? newName(site, device);
  lastSite = site;
  lastDevice = device;
  last = name;
  return name;
}

/** site/device */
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
