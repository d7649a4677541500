import { randomBytes } from 'node:crypto';
import { z } from 'zod';
import { LatticeError } from '../base/errors/index.ts';
import { hubMemberSchema, hubUrlSchema } from '../operations/hub.ts';
import { deriveKey, KEY_BYTES } from './cipher.ts';

const PREFIX = 'hub1.';
const SECRET_BYTES = 18;
const key = z.base64url().length(43);
const tokenSchema = z.object({
  name: hubMemberSchema.shape.name,
  urls: z.array(hubUrlSchema).min(1).max(8),
  hubKey: key,
  secret: z.base64url(),
});
export type Token = z.infer<typeof tokenSchema>;

/** The credential that a site stores to connect to its hub. The token's secret is dropped once the site has enrolled. */
export const credentialSchema = tokenSchema.partial({ secret: true }).extend({ id: z.string(), privateKey: key });
export type Credential = z.infer<typeof credentialSchema>;

/** An enrolment's id is a hash of its token's secret, so the hub stores nothing secret. */
export const idOf = (secret: string): string => deriveKey(secret, 'id').toString('hex', 0, 16);

export const newSecret = (): string => randomBytes(SECRET_BYTES).toString('base64url');

export function formatToken({ name, urls, hubKey, secret }: Token): string {
  return `${PREFIX}${Buffer.from([name, ...urls].join(' ')).toString('base64url')}.${secret}.${hubKey}`;
}

/** The inverse of `formatToken`. Throws a USAGE error if the text is not a complete token. */
export function parseToken(text: string): Token {
  const [, address = '', secret, hubKey] = text.replace(/\s/g, '').split('.');
  const [name, ...urls] = Buffer.from(address, 'base64url').toString().split(' ');
  const { data } = tokenSchema.safeParse({ name, urls, secret, hubKey });
  if (data && text.startsWith(PREFIX)) return data;
  throw new LatticeError('USAGE', "This is not a hub's token, or a part of it is missing.");
}

/**
 * Derives a site's credential from an invitation token. The same `siteKey` gives the same private key, so if the hub's response to an
 * enrolment is lost, this site, and no other, can retry with the key that the hub has registered.
 */
export function credentialOf(token: Token, siteKey: Buffer | string = randomBytes(KEY_BYTES)): Credential {
  const privateKey = deriveKey(siteKey, 'credential', token.secret).toString('base64url');
  return { ...token, id: idOf(token.secret), privateKey };
}
