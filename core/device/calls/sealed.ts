import {
  createCipheriv,
  createDecipheriv,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
} from 'node:crypto';

/*
 * Every reader of the site can subscribe to calls and replies. So a caller that wants a private reply sends a new X25519 public key,
 * and the device encrypts for it with AES-GCM. This hides the reply; the broker's ACL authenticates it.
 */

export interface Sealed {
  /** The device's public key for this one reply. */
  key: string;
  data: string;
}

const CIPHER = 'aes-256-gcm';
const TAG_BYTES = 16;
/** Constant, since each key encrypts one message. */
const NONCE = new Uint8Array(12);

export function newKeyPair(): { key: string; privateKey: KeyObject } {
  const { publicKey, privateKey } = generateKeyPairSync('x25519');
  return { key: publicKey.export({ format: 'der', type: 'spki' }).toString('base64'), privateKey };
}

function sharedKey(privateKey: KeyObject, peer: string): Buffer {
  const publicKey = createPublicKey({ key: Buffer.from(peer, 'base64'), format: 'der', type: 'spki' });
  return Buffer.from(hkdfSync('sha256', diffieHellman({ privateKey, publicKey }), '', 'lattice sealed reply', 32));
}

export function seal(value: unknown, peer: string): Sealed {
  const { key, privateKey } = newKeyPair();
  const cipher = createCipheriv(CIPHER, sharedKey(privateKey, peer), NONCE);
  const parts = [cipher.update(JSON.stringify(value)), cipher.final(), cipher.getAuthTag()];
  return { key, data: Buffer.concat(parts).toString('base64') };
}

/** Throws unless it was sealed for this key. */
export function unseal({ key, data }: Sealed, privateKey: KeyObject): unknown {
  const bytes = Buffer.from(data, 'base64');
  const decipher = createDecipheriv(CIPHER, sharedKey(privateKey, key), NONCE, { authTagLength: TAG_BYTES });
  decipher.setAuthTag(bytes.subarray(-TAG_BYTES));
  return JSON.parse(Buffer.concat([decipher.update(bytes.subarray(0, -TAG_BYTES)), decipher.final()]).toString());
}
