import { hash } from 'node:crypto';
import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { generatePassword } from '../../core/auth/index.ts';
import { tryParseJson } from '../../core/bytes/index.ts';
import { useEncryption } from '../../core/encryption/index.ts';
import { errnoOf, LatticeError } from '../../core/errors/index.ts';
import { KEY_NOTE, makePrivateDirectory, readProtectedFile, writeProtectedFile } from '../../core/files/index.ts';
import type { ShimConfig } from '../config.ts';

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

/** The board's serial number, or else a digest of the machine id, which machine-id(5) says to keep confidential. */
async function serialOf(root: string): Promise<string> {
  const read = async (path: string): Promise<string> =>
    (await readFile(join(root, path), 'utf8').catch(ifMissing)).replaceAll('\0', '').trim().toLowerCase();
  const serial = await read('proc/device-tree/serial-number');
  if (/[^0]/.test(serial)) return /^[0-9a-z]{1,32}$/.test(serial) ? serial : digestOf(serial);
  const machineId = await read('etc/machine-id');
  if (/^[0-9a-f]{32}$/.test(machineId)) return digestOf(machineId);
  throw new LatticeError(
    'CONFIG_INVALID',
    'Enrolment needs a serial number or /etc/machine-id; this machine has neither.',
  );
}

/** Loads this Pi's identity. It begins again under a new token, or with a damaged file, and keeps the buffered readings then. */
export async function openIdentity(config: ShimConfig, token: string): Promise<Identity> {
  const { dataDir } = config;
  const [path, serial, tokenDigest] = [join(dataDir, FILE), await serialOf(config.sysfsRoot), digestOf(token)];
  await makePrivateDirectory(dataDir);
  await useEncryption(config);
  const saved: Partial<Record<string, string>> = Object(tryParseJson(await readProtectedFile(path).catch(ifMissing)));
  const isMoved = saved['serial'] !== undefined && saved['serial'] !== serial;
  // The other Pi's readings, settings and programs must not become this one's. The file is replaced last, so a power cut repeats this.
  for (const name of isMoved ? await readdir(dataDir) : [])
    if (name !== FILE && !name.startsWith(KEY_NOTE)) await rm(join(dataDir, name), { recursive: true, force: true });
  const kept = !isMoved && saved['tokenDigest'] === tokenDigest ? saved : {};
  const secret = kept['secret'] ?? generatePassword();
  const save = (password?: string): Promise<void> =>
    writeProtectedFile(path, JSON.stringify({ serial, tokenDigest, secret, password }));
  if (kept['secret'] === undefined) await save();
  const formerDevice = isMoved ? `pi-${saved['serial']}` : undefined;
  return { serial, device: `pi-${serial}`, secret, password: kept['password'], formerDevice, savePassword: save };
}
