import { createPrivateKey, createPublicKey, diffieHellman, generateKeyPairSync } from 'node:crypto';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { z } from 'zod';
import { isSignedBy, type SigningKey } from '../../auth/index.ts';
import { decryptBytes, EncryptionKey, encryptBytes } from '../../files/index.ts';

/*
 * A change of a Pi's sensors and inputs, as it travels in the shadow. It is signed like a release, since it can run code. It is
 * also encrypted to the Pi (ephemeral X25519, then the AES-GCM of encrypted files), since a command may hold a secret.
 */

/** Domain separation: a signature over anything else is not valid for a change. */
const CONTEXT = 'lattice setup\n';
const PLAIN_BYTES_MAX = 1024 * 1024;

export interface ChangeTarget {
  site: string;
  /** The name in the device's login, which a rename does not change. */
  device: string;
  /** The Pi's public key. */
  to: string;
  version: number;
}

/** A function, so that a shim that gets no change builds no schema. */
export const signedChangeSchema = () =>
  z.strictObject({ version: z.int().min(1), from: z.string(), data: z.string(), signature: z.string() });
export type SignedChange = z.infer<ReturnType<typeof signedChangeSchema>>;

/** Undefined unless the setting is a list of changes. Does not check their signatures. */
export const signedChangesIn = (setting: unknown): SignedChange[] | undefined =>
  z.array(signedChangeSchema()).safeParse(setting).data;

type Unsigned = Omit<SignedChange, 'signature'>;
const textOf = ({ version, from, data }: Unsigned, { site, device, to }: Omit<ChangeTarget, 'version'>): string =>
  CONTEXT + JSON.stringify([site, device, to, version, from, data]);

export function isSignedFor(change: SignedChange, target: Omit<ChangeTarget, 'version'>, keys: readonly string[]) {
  return keys.some((key) => isSignedBy(key, textOf(change, target), change.signature));
}

export function signChange(change: Unsigned, target: ChangeTarget, key: SigningKey): SignedChange {
  return { ...change, signature: key.sign(textOf(change, target)) };
}

type KeyPair = { publicKey: string; privateKey: string };

export function newChangeKeys(): KeyPair {
  const { x = '', d = '' } = generateKeyPairSync('x25519').privateKey.export({ format: 'jwk' });
  return { publicKey: x, privateKey: d };
}

function sharedKey(own: KeyPair, other: string): EncryptionKey {
  const curve = { kty: 'OKP', crv: 'X25519' };
  const privateKey = createPrivateKey({ key: { ...curve, x: own.publicKey, d: own.privateKey }, format: 'jwk' });
  const publicKey = createPublicKey({ key: { ...curve, x: other }, format: 'jwk' });
  return new EncryptionKey(diffieHellman({ privateKey, publicKey }), 'the change');
}

export function sealChange(change: object, target: ChangeTarget, key: SigningKey): SignedChange {
  const own = newChangeKeys();
  const data = encryptBytes(sharedKey(own, target.to), deflateRawSync(JSON.stringify(change))).toString('base64');
  return signChange({ version: target.version, from: own.publicKey, data }, target, key);
}

/** Call only after `isSignedFor`. Throws if the change cannot be decrypted. */
export function openChange({ from, data }: SignedChange, own: KeyPair): unknown {
  const packed = decryptBytes(Buffer.from(data, 'base64'), () => sharedKey(own, from), 'The change');
  return JSON.parse(String(inflateRawSync(packed, { maxOutputLength: PLAIN_BYTES_MAX })));
}
