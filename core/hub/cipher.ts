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
/** RFC 8410, section 7. */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b656e04220420', 'hex');

/** An X25519 key pair. */
export class KeyPair {
  readonly publicKey: Buffer;
  readonly #privateKey: KeyObject;

  constructor(seed: Buffer = randomBytes(KEY_BYTES)) {
    this.#privateKey = createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, seed]), format: 'der', type: 'pkcs8' });
    this.publicKey = Buffer.from(this.#privateKey.export({ format: 'jwk' }).x as string, 'base64url');
  }

  /** Derives the next key of a handshake from the previous one and the secret shared with `peer`. Throws for an invalid key. */
  mix(previous: Buffer, peer: Buffer): Buffer {
    const key = { kty: 'OKP', crv: 'X25519', x: peer.toString('base64url') };
    const shared = diffieHellman({ privateKey: this.#privateKey, publicKey: createPublicKey({ key, format: 'jwk' }) });
    return deriveKey(shared, 'mix', previous);
  }
}

/** A hub's key is derived, so that every node has it and no store holds it. */
export const hubKeyOf = (siteKey: string): KeyPair => new KeyPair(deriveKey(siteKey, 'identity'));

export function deriveKey(secret: Buffer | string, purpose: string, salt: Buffer | string = ''): Buffer {
  return Buffer.from(hkdfSync('sha256', secret, salt, `lattice/v1/hub/${purpose}`, KEY_BYTES));
}

/** Use each counter only once with a key. */
export function encrypt(key: Buffer, counter: number, plain: Buffer): Buffer {
  const cipher = createCipheriv(CIPHER, key, nonceOf(counter));
  return Buffer.concat([cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
}

/** Throws unless the bytes were encrypted with this key and counter. */
export function decrypt(key: Buffer, counter: number, bytes: Buffer): Buffer {
  const decipher = createDecipheriv(CIPHER, key, nonceOf(counter), { authTagLength: TAG_BYTES });
  decipher.setAuthTag(bytes.subarray(-TAG_BYTES));
  return Buffer.concat([decipher.update(bytes.subarray(0, -TAG_BYTES)), decipher.final()]);
}

function nonceOf(counter: number): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeUInt32BE(counter, 8);
  return nonce;
}
