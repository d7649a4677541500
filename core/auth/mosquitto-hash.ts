import crypto from 'node:crypto';
import { promisify } from 'node:util';

/** PBKDF2 hashes up to this many iterations (the `mosquitto_passwd` 2.1 default, about 1 ms) are checked synchronously. */
const INLINE_ITERATIONS_MAX = 1_000;
const ITERATIONS_MAX = 5_000_000;
const ARGON2_KIB_MAX = 262_144;
const SHA512_BYTES = 64;
const FORMAT =
  /^\$(?:6|7\$([1-9]\d*)|argon2id\$v=19\$m=(\d+),t=([1-9]\d?),p=([1-9]\d?))\$([A-Za-z0-9+/]{11,128}=*)\$([A-Za-z0-9+/]{22,128}=*)$/;

export interface MosquittoHash {
  key: Buffer;
  /** Whether `derive` is fast enough to run without the thread pool. */
  isCheap: boolean;
  derive(password: string): Buffer | Promise<Buffer>;
}

/** Parses `$6$` (salted SHA-512), `$7$` (PBKDF2-SHA-512) or `$argon2id$`. Undefined if it is malformed or too costly to check. */
export function parseMosquittoHash(text: string): MosquittoHash | undefined {
  const match = FORMAT.exec(text);
  if (match === null) return undefined;
  const [iterations, memory, passes, parallelism] = match.slice(1, 5).map(Number) as [number, number, number, number];
  const [salt, key] = match.slice(5).map((part) => Buffer.from(part, 'base64')) as [Buffer, Buffer];
  if (text.startsWith('$argon2id$')) {
    if (memory < 8 * parallelism || memory > ARGON2_KIB_MAX) return undefined;
    const parameters = { nonce: salt, memory, passes, parallelism, tagLength: key.length };
    return {
      key,
      isCheap: false,
      derive: (message) => promisify(crypto.argon2)('argon2id', { ...parameters, message }),
    };
  }
  if (key.length !== SHA512_BYTES || iterations > ITERATIONS_MAX) return undefined;
  if (text.startsWith('$6$')) {
    return {
      key,
      isCheap: true,
      derive: (password) => crypto.createHash('sha512').update(password).update(salt).digest(),
    };
  }
  const isCheap = iterations <= INLINE_ITERATIONS_MAX;
  const pbkdf2 = isCheap ? crypto.pbkdf2Sync : promisify(crypto.pbkdf2);
  return { key, isCheap, derive: (password) => pbkdf2(password, salt, iterations, SHA512_BYTES, 'sha512') };
}
