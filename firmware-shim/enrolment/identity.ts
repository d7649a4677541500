import { hash } from 'node:crypto';
import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { generatePassword } from '../../core/auth/index.ts';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { useEncryption } from '../../core/base/encryption/index.ts';
import { errnoOf, LatticeError } from '../../core/base/errors/index.ts';
import { KEY_NOTE, makePrivateDirectory, readProtectedFile, writeProtectedFile } from '../../core/base/files/index.ts';
import type { ShimConfig } from '../config.ts';

/** card/install.sh reads its `serial`. */
const FILE = 'enrolment.json';

export interface Identity {
  serial: string;
  device: string;
  /** Proves that a repeated request comes from the same Pi. It is on disk before the first request. */
  secret: string;
  password: string | undefined;
  /** Set at the first start after the card was moved or cloned from this device. */
  formerDevice: string | undefined;
  savePassword(password: string): Promise<void>;
}

const digestOf = (text: string): string => hash('sha256', `lattice enrolment ${text}`).slice(0, 16);
/** Any other error must not look like a missing file, which would change the identity. */
const ifMissing = (error: unknown): string | Promise<never> =>
  errnoOf(error) === 'ENOENT' ? '' : Promise.reject(error);

/** The board's serial number, and a digest of the machine id, which machine-id(5) says to keep confidential. Either may be missing. */
async function machineOf(root: string): Promise<{ board?: string; machineId?: string }> {
  const read = async (path: string): Promise<string> =>
    (await readFile(join(root, path), 'utf8').catch(() => '')).replaceAll('\0', '').trim().toLowerCase();
  const [board, machineId] = [await read('proc/device-tree/serial-number'), await read('etc/machine-id')];
  return {
    ...(/[^0]/.test(board) && { board: /^[0-9a-z]{1,32}$/.test(board) ? board : digestOf(board) }),
    ...(/^[0-9a-f]{32}$/.test(machineId) && { machineId: digestOf(machineId) }),
  };
}

/** Deletes another Pi's readings, settings and programs. Its identity is replaced afterwards, so a power cut repeats this. */
async function clear(dataDir: string): Promise<void> {
  const names = await readdir(dataDir);
  if (names.includes('secrets.json'))
    throw new LatticeError('CONFIG_INVALID', `${dataDir} holds a site, so a new device cannot use it.`);
  for (const name of names)
    if (name !== FILE && !name.startsWith(KEY_NOTE)) await rm(join(dataDir, name), { recursive: true, force: true });
}

/** Loads this Pi's identity. Under a new token, or with a damaged file, the Pi enrols again and keeps its readings. */
export async function openIdentity(config: ShimConfig, token: string): Promise<Identity> {
  const { dataDir } = config;
  const [path, machine, tokenDigest] = [join(dataDir, FILE), await machineOf(config.sysfsRoot), digestOf(token)];
  await makePrivateDirectory(dataDir);
  await useEncryption(config);
  const saved: Partial<Record<string, string>> = Object(tryParseJson(await readProtectedFile(path).catch(ifMissing)));
  // Compares only what is known both then and now, so that an unreadable serial number does not count as another one.
  const known = (['board', 'machineId'] as const).find((key) => saved[key] && machine[key]);
  const isMoved = known !== undefined && saved[known] !== machine[known];
  if (isMoved) await clear(dataDir);
  const own: typeof saved = isMoved ? {} : saved;
  const serial = own['serial'] ?? machine.board ?? machine.machineId;
  if (serial === undefined)
    throw new LatticeError('CONFIG_INVALID', 'Enrolment needs a serial number or /etc/machine-id.');
  const { secret = generatePassword(), password } = own['tokenDigest'] === tokenDigest ? own : {};
  const state = { ...own, ...machine, serial, tokenDigest, secret, password };
  const save = (password?: string): Promise<void> => writeProtectedFile(path, JSON.stringify({ ...state, password }));
  if (JSON.stringify(state) !== JSON.stringify(saved)) await save(password);
  const formerDevice = isMoved ? `pi-${saved['serial']}` : undefined;
  return { serial, device: `pi-${serial}`, secret, password, formerDevice, savePassword: save };
}
