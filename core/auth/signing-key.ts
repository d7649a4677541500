import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
  randomUUID,
  sign,
  verify,
} from 'node:crypto';
import { statSync } from 'node:fs';
import { link } from 'node:fs/promises';
import { dirname } from 'node:path';
import { errnoOf, LatticeError, messageOf } from '../base/errors/index.ts';
import {
  loadMirrored,
  readProtectedFile,
  removeIfThere,
  syncDirectory,
  writeProtectedFile,
} from '../base/files/index.ts';

/** An Ed25519 key (RFC 8032). */
export interface SigningKey {
  /** 32 bytes, in hex. */
  publicKey: string;
  /** Signs the text's UTF-8 bytes; returns hex. */
  sign(text: string): string;
}

export function createSigningKey(): SigningKey {
  return signingKey(generateKeyPairSync('ed25519').privateKey);
}

/**
 * Loads the key (PKCS #8 PEM), or creates it with mode 0600; concurrent callers get the same key. Rejects with REFUSED_FOR_SAFETY
 * if others can read the file, and CONFIG_UNREADABLE if it holds no Ed25519 key. Such a file is never replaced, because existing
 * signatures depend on it.
 */
export async function loadOrCreateSigningKey(file: string, { isMirrored = true } = {}): Promise<SigningKey> {
  const load = async (): Promise<SigningKey | undefined> => {
    try {
      if (((statSync(file, { throwIfNoEntry: false })?.mode ?? 0) & 0o077) !== 0) {
        throw new LatticeError('REFUSED_FOR_SAFETY', `${file} is readable by other users; set its mode to 0600.`);
      }
      // A deleted key file is not restored from its mirror, because deleting it is how users replace a revoked key.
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
    // Unlike rename, link fails if another process created the file first.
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

/** The last key used, since a start verifies every account with the same one. */
let imported: { publicKey: string; key: KeyObject } | undefined;

/** Also false for a malformed public key. */
export function isSignedBy(publicKey: string, text: string, signature: string): boolean {
  try {
    if (imported?.publicKey !== publicKey) {
      const x = Buffer.from(publicKey, 'hex').toString('base64url');
      imported = { publicKey, key: createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x }, format: 'jwk' }) };
    }
    return verify(null, Buffer.from(text), imported.key, Buffer.from(signature, 'hex'));
  } catch {
    return false;
  }
}

/** The bytes before the seed in a PKCS #8 Ed25519 private key (RFC 8410, section 7). */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex');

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

/**
 * Derives the audit log's root key from the site key, whose holder runs the site and may enrol gateways and operators. Each of
 * those signs with its own key.
 */
export function siteRootKey(siteKey: string): SigningKey {
  return signingKeyOfSeed(Buffer.from(hkdfSync('sha256', siteKey, '', 'lattice ledger root', 32)));
}
