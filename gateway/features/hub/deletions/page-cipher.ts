import { createCipheriv, createDecipheriv, createHmac, hkdfSync } from 'node:crypto';
import { allSiteKeys, type SiteKeyRing } from '../../../../core/auth/index.ts';

const CIPHER = 'aes-256-gcm';
const [TAG_AT, BODY_AT] = [12, 28];

const keyOf = (siteKey: string, use: 'nonce' | 'body'): Buffer =>
  Buffer.from(hkdfSync('sha256', siteKey, '', `lattice/v1/hub-page/${use}`, 32));

/** The nonce is a MAC of the page, so that a retry writes the same chunks. */
export function encryptPage(plain: Buffer, { siteKey }: SiteKeyRing): Buffer {
  const nonce = createHmac('sha256', keyOf(siteKey, 'nonce')).update(plain).digest().subarray(0, TAG_AT);
  const cipher = createCipheriv(CIPHER, keyOf(siteKey, 'body'), nonce);
  const body = Buffer.concat([cipher.update(plain), cipher.final()]);
  return Buffer.concat([nonce, cipher.getAuthTag(), body]);
}

/** Undefined unless the site key, or a previous one, decrypts it. */
export function decryptPage(bytes: Buffer, keys: SiteKeyRing): Buffer | undefined {
  const [nonce, options] = [bytes.subarray(0, TAG_AT), { authTagLength: BODY_AT - TAG_AT }];
  for (const siteKey of allSiteKeys(keys)) {
    try {
      const decipher = createDecipheriv(CIPHER, keyOf(siteKey, 'body'), nonce, options);
      decipher.setAuthTag(bytes.subarray(TAG_AT, BODY_AT));
      return Buffer.concat([decipher.update(bytes.subarray(BODY_AT)), decipher.final()]);
    } catch {
      // Wrong key; try the next.
    }
  }
  return undefined;
}
