import { storedDevices } from '../history/index.ts';
import type { Site } from './site.ts';

/** Those of `names` that are devices by their stored history alone. None if the store does not respond. */
export async function importedAmong(
  { config, clock, devices, authenticator }: Site,
  names: string[],
): Promise<string[]> {
  const isRemoved = (name: string) => authenticator.directory.records.get(devices.ownName(name))?.isRemoved;
  const open = names.filter((name) => !devices.has(name) && !isRemoved(name) && !name.includes('*'));
  const stored = new Set(open.length === 0 ? [] : await storedDevices({ ...config, clock }).catch(() => []));
  return open.filter((name) => stored.has(name) && devices.nameOf(devices.ownName(name)) === name);
}
