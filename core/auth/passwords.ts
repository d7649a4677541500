import { createHmac, randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { LatticeError } from '../base/errors/index.ts';
import { parseMosquittoHash } from './mosquitto-hash.ts';

/** RFC 7914 parameters: 16 MiB and about 50 ms on a desktop; feasible on a Pi. */
const SCRYPT = { N: 16_384, r: 8, p: 1, keyBytes: 32 } as const;

export function generatePassword(): string {
  return randomBytes(16).toString('base64url');
}

/** Returns the password unchanged. Throws USAGE if it is too short, is too long or has control characters. */
export function validPassword(password: string): string {
  if (password.length >= 8 && password.length <= 256 && !/\p{Cc}/u.test(password)) return password;
  throw new LatticeError('USAGE', 'A password is one line of 8 to 256 characters.');
}

/** Returns `scrypt$salt$key`, both base64url. */
export async function hashPassword(password: string): Promise<string> {
  const salt = randomBytes(16);
  const key = await scryptKey(password, salt);
  return `scrypt$${salt.toString('base64url')}$${key.toString('base64url')}`;
}

/** Checked for unknown usernames: it matches no password, but costs the same as a real hash. */
export function unmatchableHash(): string {
  return `scrypt$${randomBytes(16).toString('base64url')}$${randomBytes(SCRYPT.keyBytes).toString('base64url')}`;
}

/** Accepts hashes from hashPassword and mosquitto_passwd. Any other format never matches. */
export async function verifyPassword(password: string, hash: string): Promise<boolean> {
  const imported = parseMosquittoHash(hash);
  if (imported !== undefined) return equalSecrets(await imported.derive(password), imported.key);
  const [scheme, salt, key] = hash.split('$');
  if (scheme !== 'scrypt' || salt === undefined || key === undefined) return false;
  return equalSecrets(await scryptKey(password, Buffer.from(salt, 'base64url')), Buffer.from(key, 'base64url'));
}

/**
 * A machine's password is a MAC of its role and name under the site key. Brokers therefore need no device list, and checks stay
 * cheap when a whole fleet reconnects.
 */
export function derivedPassword(
  siteKey: string,
  role: 'device' | 'gateway' | 'console' | 'operator' | 'store',
  name: string,
): string {
  return createHmac('sha256', siteKey).update(`lattice/v1/${role}/${name}`).digest('base64url').slice(0, 32);
}

export function equalSecrets(a: Uint8Array | string, b: Uint8Array | string): boolean {
  const digest = (secret: Uint8Array | string): Buffer => createHmac('sha256', COMPARE_KEY).update(secret).digest();
  return timingSafeEqual(digest(a), digest(b));
}

/** Secrets are hashed with this key first, because timingSafeEqual needs equal lengths. */
const COMPARE_KEY = randomBytes(32);

function scryptKey(password: string, salt: Uint8Array): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    scrypt(password, salt, SCRYPT.keyBytes, { N: SCRYPT.N, r: SCRYPT.r, p: SCRYPT.p }, (error, key) => {
      if (error) reject(error);
      else resolve(key);
    });
  });
}
