import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomUUID,
  sign,
  verify,
} from 'node:crypto';
import { statSync } from 'node:fs';
import { link } from 'node:fs/promises';
import { dirname } from 'node:path';
import { errnoOf, LatticeError, messageOf } from '../errors/index.ts';
import { loadMirrored, readProtectedFile, removeIfThere, syncDirectory, writeProtectedFile } from '../files/index.ts';

/** An Ed25519 key (RFC 8032). */
export interface SigningKey {
  /** The 32 bytes of the public key, in hexadecimal. */
  publicKey: string;
  /** The signature of the text's UTF-8 bytes, in hexadecimal. */
  sign(text: string): string;
}

export function createSigningKey(): SigningKey {
  return signingKey(generateKeyPairSync('ed25519').privateKey);
}

/**
 * The key in the file (PKCS #8, PEM), made there when there is none, readable by the owner alone. Rejects with
 * REFUSED_FOR_SAFETY when others can read the file, with CONFIG_UNREADABLE when it holds no Ed25519 key; it is never
 * replaced then, since what the old key has signed would have no author. Concurrent callers get the same key.
 */
export async function loadOrCreateSigningKey(file: string, { isMirrored = true } = {}): Promise<SigningKey> {
  const load = async (): Promise<SigningKey | undefined> => {
    try {
      if (((statSync(file, { throwIfNoEntry: false })?.mode ?? 0) & 0o077) !== 0) {
        throw new LatticeError('REFUSED_FOR_SAFETY', `${file} is readable by other users; set its mode to 0600.`);
      }
      // Deleting the file is how a revoked key is replaced.
      return isMirrored
        ? await loadMirrored(file, parseKey, { isDeletable: true })
        : parseKey(await readProtectedFile(file));
    } catch (cause) {
      if (cause instanceof LatticeError) throw cause;
      if (errnoOf(cause) === 'ENOENT') return undefined;
      throw new LatticeError('CONFIG_UNREADABLE', `${file}: ${messageOf(cause)}.`, { cause });
    }
  };
  const known = await load();
  if (known !== undefined) return known;
  const { privateKey } = generateKeyPairSync('ed25519');
  const draft = `${file}.${randomUUID()}`;
  await writeProtectedFile(draft, privateKey.export({ type: 'pkcs8', format: 'pem' }));
  try {
    // Unlike a rename, a link fails if another process was first.
    await link(draft, file);
  } catch (error) {
    if (errnoOf(error) !== 'EEXIST') throw error;
  } finally {
    await removeIfThere(draft);
  }
  await syncDirectory(dirname(file));
  return (await load()) ?? signingKey(privateKey);
}

function parseKey(pem: Buffer): SigningKey {
  const key = createPrivateKey(pem.toString());
  if (key.asymmetricKeyType !== 'ed25519')
    throw new Error(`the key type is ${key.asymmetricKeyType}, expected ed25519`);
  return signingKey(key);
}

/** False also when the public key is none. */
export function isSignedBy(publicKey: string, text: string, signature: string): boolean {
  try {
    const x = Buffer.from(publicKey, 'hex').toString('base64url');
    const key = createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x }, format: 'jwk' });
    return verify(null, Buffer.from(text), key, Buffer.from(signature, 'hex'));
  } catch {
    return false;
  }
}

/** What stands before the seed in a private key of Ed25519 as PKCS #8 (RFC 8410, section 7). */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex');

/** The key of a seed of 32 bytes: the same seed gives the same key. */
export function signingKeyOfSeed(seed: Buffer): SigningKey {
  return signingKey(createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, seed]), format: 'der', type: 'pkcs8' }));
}

function signingKey(privateKey: KeyObject): SigningKey {
  const { x } = createPublicKey(privateKey).export({ format: 'jwk' });
  return {
    publicKey: Buffer.from(x!, 'base64url').toString('hex'),
    sign: (text) => sign(null, Buffer.from(text), privateKey).toString('hex'),
  };
}
