import type { AccountDirectory } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { waitAtMost } from '../../core/base/time/index.ts';
import { isProbe } from '../../core/protocol/index.ts';
import { storedDevices } from '../history/index.ts';
import type { Needs } from './services.ts';

const STORE_WAIT_MS = 3_000;

/** The devices that exist by their stored history alone, among `names` if given. None if the store does not respond. */
export async function importedAmong(
  { config, clock, devices, authenticator }: Needs<'authenticator' | 'devices'>,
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

/** Throws ACCOUNT_NOT_FOUND unless a device with a login, a lock-out or readings goes by this name, or has it as its own. */
export async function assertDevice(
  site: Needs<'authenticator' | 'devices'>,
  { users, records, lockOuts }: AccountDirectory,
  name: string,
): Promise<void> {
  const own = site.devices.ownName(name);
  const [record, device] = [records.get(own), site.devices.nameOf(own)];
  const entry = site.devices.entry(device);
  // A removed device's entry lasts a moment longer than its account.
  const isKnown = record
    ? !record.isRemoved || (entry?.lastSeenMs ?? 0) > record.updatedMs
    : entry || lockOuts.has(own);
  if (!users.has(own) && (isKnown || (await importedAmong(site, [device])).length > 0)) return;
  throw new LatticeError('ACCOUNT_NOT_FOUND', `There is no device named ${JSON.stringify(device)}.`);
}
