import { createHmac, randomBytes } from 'node:crypto';
import { z } from 'zod';
import {
  type Account,
  derivedPassword,
  equalSecrets,
  LOGIN_LINK_USER,
  type SessionEntry,
} from '../../../core/auth/index.ts';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { SessionLists } from '../feed/session-lists.ts';
import { cookieIn, setCookie } from './cookies.ts';

const SHORT_MS = 12 * 3_600_000;
const lifetimeMs = (isLong: boolean): number => (isLong ? 180 * 86_400_000 : SHORT_MS);

/** A session cookie's contents. */
const cookieSchema = z.object({
  username: z.string(),
  expiresMs: z.number(),
  credential: z.string(),
  isLong: z.boolean(),
  order: z.number(),
  browser: z.string(),
});

export type Session = { username: string; mac: string; entry: SessionEntry };
type Options = { secret: string; clock: Clock; users: ReadonlyMap<string, Account>; accessToken?: string };

/** A session is a signed cookie, which every node can check, and an entry in its user's list, by which it can be ended. */
export class Sessions {
  readonly cookieName: string;
  readonly lists: SessionLists;
  readonly #key: string;
  readonly #options: Options;

  constructor(lists: SessionLists, options: Options) {
    this.lists = lists;
    this.#options = options;
    this.#key = derivedPassword(options.secret, 'console', 'session-key');
    // Cookies ignore ports, so two meshes on one machine need different cookie names.
    this.cookieName = `lattice_${derivedPassword(options.secret, 'console', 'cookie-name').slice(0, 8)}`;
  }

  /** Returns the Set-Cookie header for a new session. */
  async open(username: string, isSecure = false, isLong = false, userAgent = ''): Promise<string> {
    const nowMs = Math.round(this.#options.clock.wallMs());
    const order = Math.max(nowMs, (this.lists.of(username)[0]?.order ?? 0) + 1);
    const [expiresMs, credential] = [nowMs + lifetimeMs(isLong), this.#credentialOf(username)];
    const fields = { username, expiresMs, credential, isLong, order, browser: browserOf(userAgent) };
    const body = Buffer.from(JSON.stringify({ ...fields, nonce: randomBytes(8).toString('hex') })).toString(
      'base64url',
    );
    const cookie = setCookie(this.cookieName, `${body}.${this.#sign(body)}`, lifetimeMs(isLong) / 1_000, isSecure);
    for (const { entry } of this.#signed(cookie)) await this.lists.change(username, [entry]);
    return cookie;
  }

  /** Whether a Cookie header holds one of this site's session cookies, ended or not. */
  isSigned(cookieHeader: string | undefined): boolean {
    return this.#signed(cookieHeader).length > 0;
  }

  /** Ends the request's sessions, and returns the Set-Cookie headers that clear them. */
  async close(cookieHeader: string | undefined): Promise<string[]> {
    for (const { username, entry } of this.#signed(cookieHeader)) await this.end(username, [entry]);
    return [false, true].map((isSecure) => setCookie(this.cookieName, '', 0, isSecure));
  }

  /**
   * Ends the sessions on this node at once. Returns false if the change has not reached the replicated KV store yet, for example for lack
   * of a quorum. Other nodes accept the sessions until it does.
   */
  async end(username: string, entries: SessionEntry[]): Promise<boolean> {
    const ended = entries.map((entry) => ({ ...entry, isEnded: true }));
    await this.lists.change(username, ended);
    return this.lists.flush(username);
  }

  /** Returns the valid session in a Cookie header, if any, after refreshing its user's session list with changes from other nodes. */
  async load(cookieHeader: string | undefined): Promise<Session | undefined> {
    for (const { username, entry } of this.#signed(cookieHeader)) {
      await this.lists.refresh(username);
      // Adds a recent cookie's session to the list if it is missing, since the login may not have replicated from another node yet. An
      // older cookie is not added, because its session may have been ended in a list that has since been lost.
      const isRecent = this.#options.clock.wallMs() - entry.openedMs < SHORT_MS;
      if (isRecent && !this.lists.of(username).some(({ id }) => id === entry.id))
        await this.lists.adopt(username, entry);
    }
    return this.find(cookieHeader);
  }

  /** The request's valid session. If the browser sends two session cookies, one from HTTP and one from HTTPS, the later login wins. */
  find(cookieHeader: string | undefined): Session | undefined {
    return this.#signed(cookieHeader)
      .sort((a, b) => b.entry.openedMs - a.entry.openedMs)
      .find(({ username, entry }) => this.of(username).some(({ id }) => id === entry.id));
  }

  /** The user's valid sessions, newest first. */
  of(username: string): SessionEntry[] {
    const [current, nowMs] = [this.#credentialOf(username), this.#options.clock.wallMs()];
    return this.lists.of(username).filter(({ isEnded, credential, openedMs, isLong }) => {
      // Rejects sessions opened while the clock was far ahead, which would last too long.
      const isInTime = nowMs >= openedMs - SHORT_MS && nowMs < openedMs + lifetimeMs(isLong);
      return !isEnded && isInTime && current.startsWith(credential);
    });
  }

  #signed(cookieHeader: string | undefined): Session[] {
    return [false, true].flatMap((isSecure) => {
      const [body, mac] = cookieIn(cookieHeader, this.cookieName, isSecure).split('.', 2);
      if (body === undefined || mac === undefined || !equalSecrets(mac, this.#sign(body))) return [];
      const fields = tryParseJson(Buffer.from(body, 'base64url'), cookieSchema);
      if (fields === undefined) return [];
      const { username, expiresMs, credential, ...rest } = fields;
      if (credential !== this.#credentialOf(username)) return [];
      const [id, openedMs] = [this.#sign(`id ${mac}`).slice(0, 16), expiresMs - lifetimeMs(rest.isLong)];
      return { username, mac, entry: { ...rest, id, openedMs, credential: credential.slice(0, 8), isEnded: false } };
    });
  }

  /** The CSRF token, tied to the user and, except with HTTP Basic, to the session. */
  csrfToken(username: string, cookieHeader: string | undefined): string {
    return this.#sign(`csrf ${this.#credentialOf(username)} ${this.find(cookieHeader)?.mac ?? ''} ${username}`);
  }

  /** Ties a session to the user's password or the login link, so that changing it or removing the user ends the session. */
  #credentialOf(username: string): string {
    const token = username === LOGIN_LINK_USER ? this.#options.accessToken : undefined;
    return this.#sign(`credential ${this.#options.users.get(username)?.passwordHash ?? token ?? ''}`);
  }

  #sign(body: string): string {
    return createHmac('sha256', this.#key).update(body).digest('base64url');
  }
}

/** Such as "Firefox on Android". A user agent also names other browsers (Edge's has "Chrome"), so the order of the checks matters. */
function browserOf(userAgent: string): string {
  const text = userAgent.replace('Edg', 'Edge').replace('CriOS', 'Chrome').replace('FxiOS', 'Firefox');
  const first = (...names: string[]) => names.find((name) => text.includes(name));
  const system = first('iPhone', 'iPad', 'Android', 'Windows', 'Mac', 'Linux');
  return (first('Edge', 'Firefox', 'Chrome', 'Safari') ?? 'Program') + (system ? ` on ${system}` : '');
}
