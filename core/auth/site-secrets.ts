import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import { allSiteKeys, type SiteKeyRing } from './site-keys.ts';

const CIPHER = 'aes-256-gcm';
const TAG_AT = 12;
const BODY_AT = 28;

export const SECRET_PURPOSES = ['alert-destinations', 'backups', 'programs', 'sso', 'uplink'] as const;
type Purpose = (typeof SECRET_PURPOSES)[number];

/** Encrypts a JSON value for the KV store, whose contents even users with the reader role can see. Each `purpose` has its own key. */
export function encryptSecret(purpose: Purpose, value: unknown, { siteKey }: SiteKeyRing): string {
  const nonce = randomBytes(TAG_AT);
  const cipher = createCipheriv(CIPHER, keyOf(siteKey, purpose), nonce);
  const body = Buffer.concat([cipher.update(JSON.stringify(value)), cipher.final()]);
  return Buffer.concat([nonce, cipher.getAuthTag(), body]).toString('base64');
}

/** Undefined unless the site key, or a previous one, decrypts it. */
export function decryptSecret(purpose: Purpose, secret: string, keys: SiteKeyRing): unknown {
  const bytes = Buffer.from(secret, 'base64');
  for (const siteKey of allSiteKeys(keys)) {
    try {
      const nonce = bytes.subarray(0, TAG_AT);
      const decipher = createDecipheriv(CIPHER, keyOf(siteKey, purpose), nonce, { authTagLength: BODY_AT - TAG_AT });
      decipher.setAuthTag(bytes.subarray(TAG_AT, BODY_AT));
      return JSON.parse(Buffer.concat([decipher.update(bytes.subarray(BODY_AT)), decipher.final()]).toString());
    } catch {
      // Wrong key; try the next.
    }
  }
  return undefined;
}

function keyOf(siteKey: string, purpose: Purpose): Buffer {
  return Buffer.from(hkdfSync('sha256', siteKey, '', `lattice/v1/${purpose}`, 32));
}
