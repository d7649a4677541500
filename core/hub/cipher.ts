import {
  createCipheriv,
  createDecipheriv,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  hkdfSync,
  type KeyObject,
  randomBytes,
} from 'node:crypto';

export const KEY_BYTES = 32;
export const TAG_BYTES = 16;
const CIPHER = 'aes-256-gcm';
/** The DER header that turns a raw X25519 private key into PKCS #8 (RFC 8410, section 7). */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b656e04220420', 'hex');

/** Encrypts and decrypts for one end of a session. `counter` determines the nonce, so never encrypt twice with the same value. */
export type Channel = Record<'encrypt' | 'decrypt', (counter: number, body: Buffer) => Buffer>;

/** An X25519 key pair. */
export class KeyPair {
  readonly publicKey: Buffer;
  readonly #privateKey: KeyObject;

  constructor(seed: Buffer = randomBytes(KEY_BYTES)) {
    this.#privateKey = createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, seed]), format: 'der', type: 'pkcs8' });
    this.publicKey = Buffer.from(this.#privateKey.export({ format: 'jwk' }).x as string, 'base64url');
  }

  /** The secret shared with `peer`. Throws for an invalid key. */
  dh(peer: Buffer): Buffer {
    const key = { kty: 'OKP', crv: 'X25519', x: peer.toString('base64url') };
    return diffieHellman({ privateKey: this.#privateKey, publicKey: createPublicKey({ key, format: 'jwk' }) });
  }
}

/** Derives the hub's key pair from its site key, so that every node of the hub has the pair without storing it. */
export const hubKeyOf = (siteKey: string): KeyPair => new KeyPair(deriveKey(siteKey, 'identity'));

export function deriveKey(secret: Buffer | string, purpose: string, salt: Buffer | string = ''): Buffer {
  return Buffer.from(hkdfSync('sha256', secret, salt, `lattice/v1/hub/${purpose}`, KEY_BYTES));
}

/** Use each nonce only once with a key. */
export function encrypt(key: Buffer, nonce: bigint, plain: Buffer, associated: Buffer = Buffer.of()): Buffer {
  const cipher = createCipheriv(CIPHER, key, ivOf(nonce)).setAAD(associated);
  return Buffer.concat([cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
}

/** Throws unless the bytes were encrypted with this key, nonce and associated data. */
export function decrypt(key: Buffer, nonce: bigint, bytes: Buffer, associated: Buffer = Buffer.of()): Buffer {
  const decipher = createDecipheriv(CIPHER, key, ivOf(nonce), { authTagLength: TAG_BYTES }).setAAD(associated);
  decipher.setAuthTag(bytes.subarray(-TAG_BYTES));
  return Buffer.concat([decipher.update(bytes.subarray(0, -TAG_BYTES)), decipher.final()]);
}

function ivOf(nonce: bigint): Buffer {
  const iv = Buffer.alloc(12);
  iv.writeBigUInt64BE(nonce, 4);
  return iv;
}
