import { randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { LatticeError, unsupportedFormat } from '../errors/index.ts';
import { CIPHER_OVERHEAD_BYTES, type EncryptionKey, KEY_ID_BYTES, requireKey } from './encryption-key.ts';

/*
 * An encrypted file is a header, then one AES-GCM message per 64 KiB block. The last block is shorter, possibly empty.
 *
 *   header   0 magic (8)   8 version u32   12 key id (8)   20 random file id (16)   36 CRC of 0..35 u32
 *
 * Each block authenticates the header and its own number, so blocks cannot be reordered or taken from another file. A file that
 * does not end in a short block is truncated.
 */
const MAGIC = Buffer.from('LATTENC\n', 'latin1');
const VERSION = 1;
export const ENCRYPTED_HEADER_BYTES = 40;
const BLOCK_BYTES = 64 * 1024;

type Bytes = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
/** Supplies the key; called only if the file turns out to be encrypted. */
export type KeySource = () => EncryptionKey | undefined;

export function isEncrypted(start: Buffer): boolean {
  return MAGIC.equals(start.subarray(0, MAGIC.length));
}

/** Throws DATA_DAMAGED, FORMAT_UNSUPPORTED, ENCRYPTION_KEY_MISSING, ENCRYPTION_KEY_WRONG. */
export function checkEncryptedHeader(start: Buffer, key: EncryptionKey | undefined, path: string): EncryptionKey {
  if (start.length < ENCRYPTED_HEADER_BYTES || crc32(start.subarray(0, 36)) !== start.readUInt32LE(36)) {
    throw damaged(path, 'has a damaged header');
  }
  const version = start.readUInt32LE(8);
  if (version !== VERSION) throw unsupportedFormat(path, `encryption version ${version} (supported: ${VERSION})`);
  return requireKey(key, start.subarray(12, 12 + KEY_ID_BYTES), path);
}

export function encryptBytes(key: EncryptionKey, plain: Uint8Array): Buffer {
  const blocks = encrypter(key);
  return Buffer.concat([blocks.header, ...blocks.add(plain), blocks.end()]);
}

export async function* encryptStream(key: EncryptionKey, plain: Bytes): AsyncGenerator<Buffer> {
  const blocks = encrypter(key);
  yield blocks.header;
  for await (const piece of plain) yield* blocks.add(piece);
  yield blocks.end();
}

/** Returns an unencrypted file unchanged. Throws as checkEncryptedHeader does. */
export function decryptBytes(file: Buffer, keyOf: KeySource, path: string): Buffer {
  if (!isEncrypted(file)) return file;
  const blocks = decrypter(file, keyOf(), path);
  return Buffer.concat([...blocks.add(file.subarray(ENCRYPTED_HEADER_BYTES)), blocks.end()]);
}

/** Like decryptBytes. Truncation is detected only at the end of the iteration. */
export async function* decryptStream(file: Bytes, keyOf: KeySource, path: string): AsyncGenerator<Uint8Array> {
  let start: Buffer | undefined = Buffer.alloc(0);
  let blocks: Blocks | undefined;
  for await (const piece of file) {
    if (start === undefined) {
      yield* blocks?.add(piece) ?? [piece];
      continue;
    }
    start = Buffer.concat([start, piece]);
    if (start.length < ENCRYPTED_HEADER_BYTES) continue;
    if (isEncrypted(start)) blocks = decrypter(start, keyOf(), path);
    yield* blocks?.add(start.subarray(ENCRYPTED_HEADER_BYTES)) ?? [start];
    start = undefined;
  }
  if (start !== undefined) yield decryptBytes(start, keyOf, path);
  else if (blocks !== undefined) yield blocks.end();
}

function encrypter(key: EncryptionKey): Blocks {
  const header = Buffer.concat([MAGIC, Buffer.alloc(4), key.id, randomBytes(16), Buffer.alloc(4)]);
  header.writeUInt32LE(VERSION, 8);
  header.writeUInt32LE(crc32(header.subarray(0, 36)), 36);
  return new Blocks(header, BLOCK_BYTES, (block, context) => key.encrypt(block, context));
}

function decrypter(start: Buffer, given: EncryptionKey | undefined, path: string): Blocks {
  const key = checkEncryptedHeader(start, given, path);
  const header = start.subarray(0, ENCRYPTED_HEADER_BYTES);
  return new Blocks(header, BLOCK_BYTES + CIPHER_OVERHEAD_BYTES, (block, context) => {
    const plain = key.decrypt(block, context);
    if (plain === undefined) throw damaged(path, 'was truncated or changed');
    return plain;
  });
}

/** Cuts bytes into numbered blocks, and transforms each. */
class Blocks {
  readonly header: Buffer;
  readonly #blockBytes: number;
  readonly #transform: (block: Buffer, context: Buffer) => Buffer;
  #rest: Buffer = Buffer.alloc(0);
  #count = 0;

  constructor(header: Buffer, blockBytes: number, transform: (block: Buffer, context: Buffer) => Buffer) {
    this.header = header;
    this.#blockBytes = blockBytes;
    this.#transform = transform;
  }

  *add(piece: Uint8Array): Generator<Buffer> {
    this.#rest = Buffer.concat([this.#rest, piece]);
    while (this.#rest.length >= this.#blockBytes) yield this.#take();
  }

  end(): Buffer {
    return this.#take();
  }

  #take(): Buffer {
    const context = Buffer.concat([this.header, Buffer.alloc(4)]);
    context.writeUInt32LE(this.#count++, ENCRYPTED_HEADER_BYTES);
    const block = this.#rest.subarray(0, this.#blockBytes);
    this.#rest = this.#rest.subarray(this.#blockBytes);
    return this.#transform(block, context);
  }
}

function damaged(path: string, what: string): LatticeError {
  return new LatticeError('DATA_DAMAGED', `The encrypted file ${path} ${what}.`);
}
