import { createReadStream, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { codeOf } from '../errors/index.ts';
import { writeFileAtomic } from './atomic-write.ts';
import { decryptBytes, decryptStream, encryptBytes, encryptStream } from './encrypted-file.ts';
import { keyFor } from './folder-key.ts';

/*
 * Files that hold secrets or data: encrypted in an encrypted folder, and plain elsewhere. List a new one in core/base/encryption/layout.ts,
 * so that it is rewritten when encryption is turned on.
 *
 * Reading throws the system's errors, ENCRYPTION_KEY_MISSING, ENCRYPTION_KEY_WRONG, DATA_DAMAGED and FORMAT_UNSUPPORTED.
 */

/** Atomic, and readable by the owner only. */
export async function writeProtectedFile(
  path: string,
  data: string | Uint8Array | AsyncIterable<Uint8Array>,
): Promise<void> {
  const key = keyFor(path);
  if (key === undefined) return writeFileAtomic(path, data);
  const plain = typeof data === 'string' ? Buffer.from(data) : data;
  return writeFileAtomic(path, plain instanceof Uint8Array ? encryptBytes(key, plain) : encryptStream(key, plain));
}

export function readProtectedFileSync(path: string): Buffer {
  return decryptBytes(readFileSync(path), () => keyFor(path), path);
}

export async function readProtectedFile(path: string): Promise<Buffer> {
  return decryptBytes(await readFile(path), () => keyFor(path), path);
}

export function streamProtectedFile(path: string): AsyncIterable<Uint8Array> {
  return decryptStream(createReadStream(path, { highWaterMark: 1024 * 1024 }), () => keyFor(path), path);
}

/** Whether the error is about an unknown format or a key. The data may be intact, so never handle it as damage. */
export function isRefusedData(error: unknown): boolean {
  return ['FORMAT_UNSUPPORTED', 'ENCRYPTION_KEY_MISSING', 'ENCRYPTION_KEY_WRONG'].includes(codeOf(error));
}
