import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  createSecretKey,
  type Hmac,
  hkdfSync,
  type KeyObject,
  randomBytes,
} from 'node:crypto';
import { LatticeError } from '../errors/index.ts';

/*
 * A message is   0 salt (12)   12 counter u32   16 ciphertext   then the GCM tag (16)
 *
 * The salt selects a subkey (HKDF-SHA-256) and the counter is the nonce. Each process and thread draws its own random salt and never
 * continues one that it finds on disk, so no torn write, truncation, copy or restore can make a nonce repeat under one subkey.
 */
export const KEY_BYTES = 32;
export const KEY_ID_BYTES = 8;
const SALT_BYTES = 12;
const PREFIX_BYTES = SALT_BYTES + 4;
const TAG_BYTES = 16;
export const CIPHER_OVERHEAD_BYTES = PREFIX_BYTES + TAG_BYTES;

const ALGORITHM = 'aes-256-gcm';
/** A new salt is drawn after this many bytes, far below GCM's limits. This also limits the counter, since overhead is counted. */
const SUBKEY_BYTES_MAX = 2 ** 30;
const CACHED_SUBKEYS_MAX = 256;

interface Subkey {
  salt: Buffer;
  key: KeyObject;
}

export class EncryptionKey {
  /** Stored with the data, to tell a wrong key from damage. It reveals nothing about the key. */
  readonly id: Buffer;
  readonly file: string;
  readonly #secret: Uint8Array;
  readonly #subkeys = new Map<string, Subkey>();
  readonly #nonce = Buffer.alloc(12);
  #writing: (Subkey & { counter: number; bytes: number }) | undefined;
  #reading: Subkey | undefined;

  constructor(secret: Uint8Array, file: string) {
    this.#secret = secret;
    this.file = file;
    this.id = Buffer.from(hkdfSync('sha256', secret, '', 'lattice/v1/at-rest/id', KEY_ID_BYTES));
  }

  /** A keyed hash, for deriving a name from some contents without revealing them. */
  createHmac(): Hmac {
    return createHmac(
      'sha256',
      Buffer.from(hkdfSync('sha256', this.#secret, '', 'lattice/v1/at-rest/name', KEY_BYTES)),
    );
  }

  /** `context` is authenticated but not stored: decryption needs the same bytes. */
  encrypt(plain: Uint8Array, context: Uint8Array): Buffer {
    const message = Buffer.allocUnsafe(plain.length + CIPHER_OVERHEAD_BYTES);
    this.encryptInto(message, 0, plain, context);
    return message;
  }

  /** Like `encrypt`, but equal contents give equal messages. The salt is their keyed hash, so other contents get another subkey. */
  encryptRepeatably(plain: Uint8Array, context: Uint8Array): Buffer {
    const salt = this.createHmac().update(context).update(plain).digest().subarray(0, SALT_BYTES);
    const cipher = createCipheriv(ALGORITHM, this.#subkey(salt).key, Buffer.alloc(12)).setAAD(context);
    return Buffer.concat([salt, Buffer.alloc(4), cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
  }

  encryptInto(into: Buffer, offset: number, plain: Uint8Array, context: Uint8Array): void {
    if (this.#writing === undefined || this.#writing.bytes >= SUBKEY_BYTES_MAX) {
      this.#writing = { ...this.#subkey(randomBytes(SALT_BYTES)), counter: 0, bytes: 0 };
    }
    const subkey = this.#writing;
    const counter = subkey.counter++;
    subkey.bytes += plain.length + CIPHER_OVERHEAD_BYTES;
    this.#nonce.writeUInt32LE(counter, 0);
    const cipher = createCipheriv(ALGORITHM, subkey.key, this.#nonce).setAAD(context);
    into.set(subkey.salt, offset);
    into.writeUInt32LE(counter, offset + SALT_BYTES);
    into.set(cipher.update(plain), offset + PREFIX_BYTES);
    cipher.final();
    into.set(cipher.getAuthTag(), offset + PREFIX_BYTES + plain.length);
  }

  /** Undefined when the message or its context was changed. */
  decrypt(message: Buffer, context: Uint8Array): Buffer | undefined {
    if (message.length < CIPHER_OVERHEAD_BYTES) return undefined;
    if (this.#reading?.salt.compare(message, 0, SALT_BYTES) !== 0) {
      this.#reading = this.#subkey(message.subarray(0, SALT_BYTES));
    }
    this.#nonce.writeUInt32LE(message.readUInt32LE(SALT_BYTES), 0);
    const decipher = createDecipheriv(ALGORITHM, this.#reading.key, this.#nonce);
    decipher.setAAD(context).setAuthTag(message.subarray(-TAG_BYTES));
    const plain = decipher.update(message.subarray(PREFIX_BYTES, -TAG_BYTES));
    try {
      decipher.final();
      return plain;
    } catch {
      return undefined;
    }
  }

  #subkey(salt: Buffer): Subkey {
    const name = salt.toString('latin1');
    let subkey = this.#subkeys.get(name);
    if (subkey === undefined) {
      const derived = hkdfSync('sha256', this.#secret, salt, 'lattice/v1/at-rest/data', KEY_BYTES);
      subkey = { salt: Buffer.from(salt), key: createSecretKey(new Uint8Array(derived)) };
      if (this.#subkeys.size >= CACHED_SUBKEYS_MAX) this.#subkeys.clear();
      this.#subkeys.set(name, subkey);
    }
    return subkey;
  }
}

/** Returns the key if its id starts with `id`. Throws ENCRYPTION_KEY_MISSING, ENCRYPTION_KEY_WRONG. */
export function requireKey(key: EncryptionKey | undefined, id: Uint8Array, path: string): EncryptionKey {
  if (key === undefined) throw missingKey(path);
  if (key.id.subarray(0, id.length).equals(id)) return key;
  throw wrongKey(key, path);
}

export function wrongKey(key: EncryptionKey, path: string): LatticeError {
  return new LatticeError('ENCRYPTION_KEY_WRONG', `${path} is encrypted with another key than the one in ${key.file}.`);
}

export function missingKey(path: string): LatticeError {
  return new LatticeError('ENCRYPTION_KEY_MISSING', `${path} is encrypted, and no key was given.`);
}
