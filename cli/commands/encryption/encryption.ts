import { randomBytes } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { io } from '../../../core/base/command/io.ts';
import { printResult } from '../../../core/base/command/output.ts';
import { shellQuote } from '../../../core/base/command/shell-quote.ts';
import { EXIT, errnoOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { decryptStream, KEY_BYTES, keyToRead, readKeyFile, syncDirectory } from '../../../core/base/files/index.ts';

/** Throws REFUSED_FOR_SAFETY, USAGE. */
export async function generateKey(path: string, { json }: { json: boolean }): Promise<number> {
  const file = resolve(path);
  try {
    await writeFile(file, `${randomBytes(KEY_BYTES).toString('hex')}\n`, { flag: 'wx', mode: 0o600, flush: true });
    await syncDirectory(dirname(file));
  } catch (cause) {
    if (errnoOf(cause) !== 'EEXIST') throw new LatticeError('USAGE', `${messageOf(cause)}.`, { cause });
    throw new LatticeError('REFUSED_FOR_SAFETY', `${file} exists, and data may depend on it; choose another name.`);
  }
  const text = `Wrote a new key to ${file}. Keep a copy elsewhere: without it, the data cannot be recovered.
Use it with: lattice serve --encryption-key-file ${shellQuote(file)}`;
  return printResult(json, { file, keyId: readKeyFile(file).id.toString('hex') }, text);
}

/** An unencrypted file is printed unchanged. */
export async function decryptFile(path: string, options: { encryptionKeyFile?: string }): Promise<number> {
  const file = resolve(path);
  const plain = decryptStream(createReadStream(file), () => keyToRead(file, options.encryptionKeyFile), file);
  await pipeline(plain, io().stdout, { end: false }).catch((cause: unknown) => {
    if (errnoOf(cause) === 'EPIPE') return;
    throw cause instanceof LatticeError ? cause : new LatticeError('USAGE', `${messageOf(cause)}.`, { cause });
  });
  return EXIT.ok;
}
