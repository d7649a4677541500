import { createHmac } from 'node:crypto';
import { z } from 'zod';
import { type Account, derivedPassword, equalSecrets, LOGIN_LINK_USER } from '../../../core/auth/index.ts';
import type { Clock } from '../../../core/time/index.ts';

const SESSION_MS = 12 * 3_600_000;

/** Cookie name prefix for TLS sessions. They need their own name, as browsers let no HTTP response replace a Secure cookie. */
const SECURE_PREFIX = '__Host-';

const sessionSchema = z.object({ username: z.string(), expiresMs: z.number(), credential: z.string().optional() });

/** Stateless sessions in a signed cookie, so that they survive a console restart. */
export class Sessions {
  readonly cookieName: string;
  readonly #key: string;
  readonly #clock: Clock;
  readonly #users: ReadonlyMap<string, Account>;
  readonly #accessToken: string | undefined;

  constructor(options: { secret: string; clock: Clock; users: ReadonlyMap<string, Account>; accessToken?: string }) {
    this.#accessToken = options.accessToken;
    this.#users = options.users;
    this.#key = derivedPassword(options.secret, 'console', 'session-key');
    // Cookies ignore ports, so two meshes on one machine need different cookie names.
    this.cookieName = `lattice_${derivedPassword(options.secret, 'console', 'cookie-name').slice(0, 8)}`;
    this.#clock = options.clock;
  }

  /** Returns the Set-Cookie header for a new session. */
  open(username: string, isTls = false): string {
    const expiresMs = this.#clock.wallMs() + SESSION_MS;
    const body = Buffer.from(
      JSON.stringify({ username, expiresMs, credential: this.#credentialOf(username) }),
    ).toString('base64url');
    return this.#setCookie(`${body}.${this.#sign(body)}`, SESSION_MS / 1_000, isTls);
  }

  /** The Set-Cookie headers that end a session. */
  close(): string[] {
    return [false, true].map((isTls) => this.#setCookie('', 0, isTls));
  }

  /** Undefined without a valid session cookie. */
  usernameOf(cookieHeader: string | undefined): string | undefined {
    return this.#find(cookieHeader)?.username;
  }

  #find(cookieHeader: string | undefined): { username: string; mac: string } | undefined {
    for (const part of (cookieHeader ?? '').split(';')) {
      const [name, value] = part.trim().split('=', 2);
      if (name?.replace(SECURE_PREFIX, '') !== this.cookieName || value === undefined) continue;
      const [body, mac] = value.split('.', 2);
      if (body === undefined || mac === undefined || !equalSecrets(mac, this.#sign(body))) continue;
      const session = sessionSchema.parse(JSON.parse(Buffer.from(body, 'base64url').toString('utf8')));
      if (session.credential !== this.#credentialOf(session.username)) continue;
      const leftMs = session.expiresMs - this.#clock.wallMs();
      // Rejects sessions opened while the clock was far ahead, which would last too long.
      if (leftMs > 0 && leftMs <= 2 * SESSION_MS) return { username: session.username, mac };
    }
    return undefined;
  }

  /** The CSRF token, tied to the user and, except with HTTP Basic, to the session. */
  csrfToken(username: string, cookieHeader: string | undefined): string {
    return this.#sign(`csrf ${this.#credentialOf(username)} ${this.#find(cookieHeader)?.mac ?? ''} ${username}`);
  }

  /** Ties a session to the user's password or the login link, so that changing it or removing the user ends the session. */
  #credentialOf(username: string): string {
    const token = username === LOGIN_LINK_USER ? this.#accessToken : undefined;
    return this.#sign(`credential ${this.#users.get(username)?.passwordHash ?? token ?? ''}`);
  }

  #sign(body: string): string {
    return createHmac('sha256', this.#key).update(body).digest('base64url');
  }

  #setCookie(value: string, maxAgeS: number, isTls: boolean): string {
    const cookie = `${this.cookieName}=${value}; Path=/; HttpOnly; SameSite=Strict; Max-Age=${maxAgeS}`;
    return isTls ? `${SECURE_PREFIX}${cookie}; Secure` : cookie;
  }
}
