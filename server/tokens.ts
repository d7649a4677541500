import { createHash } from 'node:crypto';
import { z } from 'zod';
import { type Authority, generatePassword, type Issuer, issuerSchema, isVoid, tokenIdOf } from '../core/auth/index.ts';
import { tryParseJson } from '../core/base/bytes/index.ts';
import { LatticeError } from '../core/base/errors/index.ts';
import type { Clock } from '../core/base/time/index.ts';
import { hostOf, isLoopback } from '../core/net/index.ts';
import type { OpenToken } from '../core/operations/tokens.ts';
import { readJson, writeJson } from './folder.ts';

const TOKENS_MAX = 256;
/** Tokens stay valid if the clock is set back by up to this much. */
const SET_BACK_MS_MAX = 600_000;

const tokenSchema = z.object({
  /** The issuing node, and its API addresses as host:port. */
  node: z.string(),
  at: z.array(z.string().refine((address) => URL.canParse(`https://${address}`))).min(1),
  /** The fingerprint of the site's CA. */
  ca: z.string(),
  /** The hash of the issuer's public key. The CA alone is not enough: a removed node could sign a certificate in the issuer's name. */
  key: z.string(),
  secret: z.string(),
});
export type JoinToken = z.infer<typeof tokenSchema>;

export function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}

/** Appends a checksum, so that a mistyped token is rejected instead of being sent to a wrong address. */
export function encodeToken({ node, at, ca, key, secret }: JoinToken): string {
  const body = Buffer.from(JSON.stringify({ node, at, ca, key, secret })).toString('base64url');
  return `lattice1.${body}.${hashOf(body).slice(0, 8)}`;
}

/** Ignores whitespace, which a terminal adds when it wraps. Throws TOKEN_INVALID. */
export function decodeToken(text: string): JoinToken {
  const compact = text.replace(/\s/g, '');
  const token = tryParseJson(Buffer.from(compact.split('.')[1] ?? '', 'base64url'), tokenSchema);
  if (token !== undefined && encodeToken(token) === compact) return token;
  throw new LatticeError('TOKEN_INVALID', 'The join token is incomplete or mistyped.');
}

/** Whether the node that issued the token listens only on loopback. */
export function isLocalToken({ at }: Pick<JoinToken, 'at'>): boolean {
  return at.every((address) => isLoopback(hostOf(`https://${address}`)));
}

const issuedSchema = issuerSchema.extend({
  hash: z.string(),
  issuedMs: z.number().optional(),
  expiresMs: z.number(),
  usedBy: z.string().optional(),
});
type Issued = z.infer<typeof issuedSchema>;

/** The hashes of this node's issued tokens; the oldest are evicted at the limit. Calls must not overlap. */
export class TokenStore {
  readonly #path: string;
  readonly #clock: Pick<Clock, 'wallMs'>;

  constructor(path: string, clock: Pick<Clock, 'wallMs'>) {
    this.#path = path;
    this.#clock = clock;
  }

  async create(ttlMs: number, issuer: Issuer): Promise<{ id: string; secret: string; expiresMs: number }> {
    const secret = generatePassword();
    const issuedMs = Math.round(this.#clock.wallMs());
    const expiresMs = issuedMs + ttlMs;
    const tokens = [...(await this.#read()), { hash: hashOf(secret), issuedMs, expiresMs, ...issuer }].slice(
      -TOKENS_MAX,
    );
    await writeJson(this.#path, { tokens });
    return { id: tokenIdOf(hashOf(secret)), secret, expiresMs };
  }

  /** The tokens that would admit a node. It may overlap with other calls. */
  async open(site: Authority): Promise<Pick<OpenToken, 'id' | 'by' | 'expiresMs'>[]> {
    const open = (await this.#read()).filter((each) => !this.#faultOf(each) && !isVoid(each, each.issuedMs ?? 0, site));
    return open.map(({ hash, by, expiresMs }) => ({ id: tokenIdOf(hash), by, expiresMs }));
  }

  /** Throws USAGE if a node has joined with it. */
  async revoke(id: string): Promise<void> {
    const tokens = await this.#read();
    const token = tokens.find(({ hash }) => tokenIdOf(hash) === id);
    if (token?.usedBy) throw new LatticeError('USAGE', `${token.usedBy} has just joined with this token.`);
    await writeJson(this.#path, { tokens: tokens.filter((each) => each !== token) });
  }

  /** Marks the token as used if `admit` succeeds. Throws TOKEN_INVALID, TOKEN_USED, TOKEN_EXPIRED. */
  async redeem<T extends { name: string }>(
    secret: string,
    site: () => Promise<Authority>,
    admit: () => Promise<T>,
  ): Promise<T & Issuer> {
    await this.check(secret, site);
    const admitted = await admit();
    // Checks again, because a node that was offline may learn of a removal or a new key while `admit` waits for a quorum.
    const { tokens, token } = await this.check(secret, site);
    token.usedBy = admitted.name;
    await writeJson(this.#path, { tokens });
    return { ...admitted, by: token.by };
  }

  /** Throws as `redeem` does, without using the token. */
  async check(secret: string, site: () => Promise<Authority>): Promise<{ tokens: Issued[]; token: Issued }> {
    const tokens = await this.#read();
    const token = tokens.find(({ hash }) => hash === hashOf(secret));
    if (token === undefined) throw new LatticeError('TOKEN_INVALID', 'The site does not know this join token.');
    const fault = this.#faultOf(token);
    if (fault) throw fault;
    if (!isVoid(token, token.issuedMs ?? 0, await site())) return { tokens, token };
    throw new LatticeError(
      'TOKEN_INVALID',
      "This join token is void: its issuer's account or the site key has changed.",
    );
  }

  #faultOf({ usedBy, expiresMs, issuedMs = 0 }: Issued): LatticeError | undefined {
    if (usedBy !== undefined) return new LatticeError('TOKEN_USED', `This join token was already used by ${usedBy}.`);
    if (this.#clock.wallMs() >= expiresMs)
      return new LatticeError('TOKEN_EXPIRED', `This join token expired at ${new Date(expiresMs).toISOString()}.`);
    if (issuedMs <= this.#clock.wallMs() + SET_BACK_MS_MAX) return undefined;
    return new LatticeError('TOKEN_EXPIRED', 'This join token was issued before the clock was set back.');
  }

  async #read(): Promise<Issued[]> {
    return (await readJson(this.#path, z.object({ tokens: z.array(issuedSchema) })))?.tokens ?? [];
  }
}
