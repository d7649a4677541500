import { existsSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import { decodeText, tryParseJson } from '../bytes/index.ts';
import { codeOf, LatticeError, messageOf, unsupportedFormat } from '../errors/index.ts';
import { removeIfThere, writeFileAtomic } from './atomic-write.ts';
import { EncryptionKey, requireKey } from './encryption-key.ts';
import { decodeMirror, isDamagedVersion, MIRROR_SUFFIX } from './mirror.ts';

/*
 * The "key note": a file that names the encryption key for everything below its folder. Any code can thus find the key from a
 * path, and callers need not pass it on.
 */
export const KEY_NOTE = 'lattice-encryption.json';
export const KEY_CREDENTIAL = 'lattice-encryption-key';
const KEY_VARIABLE = 'LATTICE_ENCRYPTION_KEY_FILE';
const STICKY_BIT = 0o1000;

export interface KeyNote {
  folder: string;
  keyId: string;
  /** Absent if the key has only ever come from a systemd credential. */
  keyFile?: string;
}

/** Loaded keys by key id. Worker threads inherit them, so a process reads its key file only once. */
const secrets = (getEnvironmentData(KEY_NOTE) ?? new Map()) as Map<string, { secret: Uint8Array; file: string }>;
setEnvironmentData(KEY_NOTE, secrets);
const keys = new Map<string, EncryptionKey>();

/** Throws ENCRYPTION_KEY_MISSING, or ENCRYPTION_KEY_WRONG if the file holds no key. */
export function readKeyFile(path: string): EncryptionKey {
  const file = resolve(path);
  let text: string;
  try {
    text = decodeText(readFileSync(file)).trim();
  } catch (cause) {
    throw new LatticeError('ENCRYPTION_KEY_MISSING', `Cannot read the key file: ${messageOf(cause)}.`, { cause });
  }
  if (!/^[0-9a-f]{64}$/i.test(text)) {
    throw new LatticeError('ENCRYPTION_KEY_WRONG', `${file} is not a key file, which holds 64 hexadecimal digits.`);
  }
  const secret = new Uint8Array(Buffer.from(text, 'hex'));
  const key = new EncryptionKey(secret, file);
  secrets.set(key.id.toString('hex'), { secret, file });
  keys.set(key.id.toString('hex'), key);
  return key;
}

/** The key that systemd passed to this service, if it did. */
export function credentialFile(): string | undefined {
  const directory = process.env['CREDENTIALS_DIRECTORY'];
  return directory && existsSync(join(directory, KEY_CREDENTIAL)) ? join(directory, KEY_CREDENTIAL) : undefined;
}

/** The key file that the environment names for data that is already encrypted. */
export function environmentKeyFile(): string | undefined {
  return process.env[KEY_VARIABLE] || credentialFile();
}

/** The key of a file or folder; undefined outside encrypted folders. Throws ENCRYPTION_KEY_MISSING, ENCRYPTION_KEY_WRONG. */
export function keyFor(path: string): EncryptionKey | undefined {
  const note = findKeyNote(path);
  if (note === undefined) return undefined;
  const inherited = secrets.get(note.keyId);
  if (inherited !== undefined) {
    if (!keys.has(note.keyId)) keys.set(note.keyId, new EncryptionKey(inherited.secret, inherited.file));
    return keys.get(note.keyId);
  }
  const file = environmentKeyFile() ?? note.keyFile;
  try {
    return requireKey(file === undefined ? undefined : readKeyFile(file), Buffer.from(note.keyId, 'hex'), note.folder);
  } catch (cause) {
    if (file === undefined || codeOf(cause) !== 'ENCRYPTION_KEY_MISSING') throw cause;
    throw new LatticeError('ENCRYPTION_KEY_MISSING', `${note.folder} is encrypted. ${messageOf(cause)}`, { cause });
  }
}

/** Finds the nearest KEY_NOTE file at or above the path. Throws ENCRYPTION_KEY_MISSING if it is unreadable, FORMAT_UNSUPPORTED. */
export function findKeyNote(path: string): KeyNote | undefined {
  for (let folder = resolve(path); ; folder = dirname(folder)) {
    // Ignore a key note in a shared (sticky) folder such as /tmp, where anyone could have put it.
    const path = join(folder, KEY_NOTE);
    const hasNote = existsSync(path) || (existsSync(path + MIRROR_SUFFIX) && mirrorOf(path) !== undefined);
    if (hasNote && (statSync(folder).mode & STICKY_BIT) === 0) return readKeyNote(folder);
    if (folder === dirname(folder)) return undefined;
  }
}

function readKeyNote(folder: string): KeyNote {
  const path = join(folder, KEY_NOTE);
  const mirrored = mirrorOf(path);
  let text = mirrored ?? Buffer.alloc(0);
  try {
    const content = readFileSync(path);
    if (mirrored === undefined || !isDamagedVersion(content, mirrored)) text = content;
  } catch (cause) {
    if (mirrored === undefined)
      throw new LatticeError('ENCRYPTION_KEY_MISSING', `${folder} is encrypted: ${messageOf(cause)}.`, { cause });
  }
  const { version = 1, keyId, keyFile } = tryParseJson<Record<string, unknown> | null>(text) ?? {};
  if (version !== 1) throw unsupportedFormat(path, `version ${JSON.stringify(version)} (supported: 1)`);
  if (typeof keyId !== 'string' || !/^[0-9a-f]{16}$/.test(keyId)) {
    throw new LatticeError('ENCRYPTION_KEY_MISSING', `${path} is damaged. Delete it, and start with the key file.`);
  }
  return { folder, keyId, ...(typeof keyFile === 'string' && { keyFile }) };
}

/** Reads the key note's mirror directly, because readMirrored() itself needs the note to find a key. */
function mirrorOf(path: string): Buffer | undefined {
  try {
    return decodeMirror(readFileSync(path + MIRROR_SUFFIX));
  } catch {
    return undefined;
  }
}

/** Writes the KEY_NOTE file without a mirror; useEncryption() adds that afterwards. */
export async function writeKeyNote({ folder, keyId, keyFile }: KeyNote): Promise<void> {
  if ((statSync(folder).mode & STICKY_BIT) !== 0) {
    throw new LatticeError('REFUSED_FOR_SAFETY', `${folder} is a shared folder; encrypt a folder of its own.`);
  }
  await removeIfThere(join(folder, KEY_NOTE + MIRROR_SUFFIX));
  await writeFileAtomic(join(folder, KEY_NOTE), `${JSON.stringify({ version: 1, keyId, keyFile }, null, 2)}\n`);
}

/** The key for an encrypted file that may be outside any data folder. */
export function keyToRead(path: string, keyFile = environmentKeyFile()): EncryptionKey | undefined {
  return keyFile === undefined ? keyFor(path) : readKeyFile(keyFile);
}
