import { isProbe } from '../../core/protocol/index.ts';
import { waitAtMost } from '../../core/time/index.ts';
import { storedDevices } from '../history/index.ts';
import type { Site } from './site.ts';

const STORE_WAIT_MS = 3_000;

/** The devices that exist by their stored history alone, among `names` if given. None if the store does not respond. */
export async function importedAmong(
  { config, clock, devices, authenticator }: Site,
  names?: string[],
): Promise<string[]> {
  const isRemoved = (name: string) => authenticator.directory.records.get(devices.ownName(name))?.isRemoved;
  const isOpen = (name: string) => !devices.has(name) && !isRemoved(name) && !isProbe(name) && !name.includes('*');
  if (names?.some(isOpen) === false) return [];
  let stored: string[] = [];
  const read = async () => {
    stored = await storedDevices({ ...config, clock }).catch(() => []);
  };
  await waitAtMost(clock, STORE_WAIT_MS, read());
  return stored.filter(
    (name) => names?.includes(name) !== false && isOpen(name) && devices.nameOf(devices.ownName(name)) === name,
  );
}
