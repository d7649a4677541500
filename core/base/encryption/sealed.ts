import { createPrivateKey, createPublicKey, diffieHellman, generateKeyPairSync } from 'node:crypto';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { decryptBytes, EncryptionKey, encryptBytes } from '../files/index.ts';

/*
 * Encrypts JSON to a public key (ephemeral X25519, then the AES-GCM of encrypted files), for topics that every reader of the site
 * may subscribe to. It does not authenticate the sender.
 */

const PLAIN_BYTES_MAX = 2 * 1024 * 1024;

export type KeyPair = { publicKey: string; privateKey: string };
/** `from` is the sender's public key for this one message. */
export type Sealed = { from: string; data: string };

export function newKeyPair(): KeyPair {
  const { x = '', d = '' } = generateKeyPairSync('x25519').privateKey.export({ format: 'jwk' });
  return { publicKey: x, privateKey: d };
}

export function seal(value: unknown, to: string): Sealed {
  const own = newKeyPair();
  const data = encryptBytes(sharedKey(own, to), deflateRawSync(JSON.stringify(value)));
  return { from: own.publicKey, data: data.toString('base64') };
}

/** Throws if it cannot be decrypted. */
export function unseal({ from, data }: Sealed, own: KeyPair): unknown {
  const packed = decryptBytes(Buffer.from(data, 'base64'), () => sharedKey(own, from), 'in the message');
  return JSON.parse(String(inflateRawSync(packed, { maxOutputLength: PLAIN_BYTES_MAX })));
}

function sharedKey(own: KeyPair, other: string): EncryptionKey {
  const curve = { kty: 'OKP', crv: 'X25519' };
  const privateKey = createPrivateKey({ key: { ...curve, x: own.publicKey, d: own.privateKey }, format: 'jwk' });
  const publicKey = createPublicKey({ key: { ...curve, x: other }, format: 'jwk' });
  return new EncryptionKey(diffieHellman({ privateKey, publicKey }), 'the message');
}
