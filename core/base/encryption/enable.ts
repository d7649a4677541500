import { closeSync, createReadStream, existsSync, openSync, readSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve, sep } from 'node:path';
import { codeOf, LatticeError } from '../errors/index.ts';
import {
  checkEncryptedHeader,
  credentialFile,
  ENCRYPTED_HEADER_BYTES,
  type EncryptionKey,
  findKeyNote,
  isEncrypted,
  KEY_NOTE,
  keyFor,
  loadMirrored,
  makePrivateDirectory,
  readKeyFile,
  removeIfThere,
  requireKey,
  writeKeyNote,
  writeProtectedFile,
} from '../files/index.ts';
import { diskError, encryptSegments, nodeLogFs, plainSegments } from '../wal/index.ts';
import { contentsOf } from './layout.ts';

export interface EncryptionOptions {
  dataDir: string;
  encryptionKeyFile?: string | undefined;
  /** Called before existing data is rewritten. */
  onRewrite?: () => void;
}

/**
 * Call before the folder is opened. With a key, from the option, systemd or an earlier start, it marks the folder as encrypted and
 * rewrites what is still plain; the next start finishes an interrupted rewrite. Without one it does nothing and returns false.
 * Throws ENCRYPTION_KEY_MISSING, ENCRYPTION_KEY_WRONG, FORMAT_UNSUPPORTED and DATA_LOCKED before it changes anything.
 */
export async function useEncryption(options: EncryptionOptions): Promise<boolean> {
  const dataDir = resolve(options.dataDir);
  const named = options.encryptionKeyFile && resolve(options.encryptionKeyFile);
  const key = chosenKey(named) ?? keyFor(dataDir);
  if (key === undefined) return false;
  const note = findKeyNote(dataDir);
  if (note !== undefined) requireKey(key, Buffer.from(note.keyId, 'hex'), note.folder);
  if (existsSync(dataDir) && existsSync(key.file) && realpathSync(key.file).startsWith(realpathSync(dataDir) + sep)) {
    throw new LatticeError('REFUSED_FOR_SAFETY', `${key.file} is inside the folder that it encrypts; move it out.`);
  }
  const { parts, logs, files } = contentsOf(dataDir);
  // For a store, only verify that its catalogue (the one file in a backup that identifies the key) has this key. The store
  // encrypts its own files.
  for (const path of parts.map((part) => join(part, 'catalogue.db'))) if (existsSync(path)) isPlain(path, key);
  const plainFiles = files.filter((path) => isPlain(path, key));
  const plainLogs: string[] = [];
  for (const log of logs) if ((await plainSegments(nodeLogFs, log, key)).length > 0) plainLogs.push(log);
  const hasPlain = plainFiles.length + plainLogs.length > 0;
  const isNoteStale = note === undefined || (note.folder === dataDir && named !== undefined && named !== note.keyFile);
  const repairNote = (): Promise<unknown> => loadMirrored(join(dataDir, KEY_NOTE), String, { isPlain: true });
  if (!isNoteStale && note.folder === dataDir) await repairNote();
  if (!hasPlain && !isNoteStale) return true;

  const unlocks: (() => Promise<void>)[] = [];
  try {
    // Lock every log, which fails if a process is running in the folder.
    for (const log of logs) unlocks.push(await nodeLogFs.lock(log));
    await makePrivateDirectory(dataDir);
    const keyId = key.id.toString('hex');
    if (isNoteStale) await writeKeyNote({ folder: dataDir, keyId, ...(named && { keyFile: named }) }).then(repairNote);
    if (hasPlain) options.onRewrite?.();
    for (const path of plainFiles.filter(isTemporary)) await removeIfThere(path);
    for (const path of plainFiles) if (!isTemporary(path)) await writeProtectedFile(path, createReadStream(path));
    for (const log of plainLogs) await encryptSegments(nodeLogFs, log, key);
    return true;
  } catch (error) {
    throw diskError(error, `Encrypting ${dataDir}`);
  } finally {
    for (const unlock of unlocks) await unlock();
  }
}

const isTemporary = (path: string): boolean => path.endsWith('.tmp');

/** Reads the named key file, or else the systemd credential, since a service cannot read a root-only key file. */
function chosenKey(named: string | undefined): EncryptionKey | undefined {
  const credential = credentialFile();
  if (named === undefined) return credential === undefined ? undefined : readKeyFile(credential);
  try {
    return readKeyFile(named);
  } catch (error) {
    if (credential === undefined || codeOf(error) !== 'ENCRYPTION_KEY_MISSING') throw error;
    return readKeyFile(credential);
  }
}

/** Whether the file is unencrypted. Throws if it is encrypted with another key, or has a newer format. */
function isPlain(path: string, key: EncryptionKey): boolean {
  const start = Buffer.alloc(ENCRYPTED_HEADER_BYTES);
  const file = openSync(path, 'r');
  try {
    readSync(file, start);
  } finally {
    closeSync(file);
  }
  if (!isEncrypted(start)) return true;
  // Skip the key check for artifacts, because an uploaded artifact may itself be encrypted, with any key.
  if (basename(dirname(path)) === 'artifacts') return false;
  try {
    checkEncryptedHeader(start, key, path);
  } catch (error) {
    if (codeOf(error) !== 'DATA_DAMAGED') throw error;
  }
  return false;
}
