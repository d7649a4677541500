import type { FastifyReply, FastifyRequest } from 'fastify';
import {
  type Authenticator,
  type Delegation,
  equalSecrets,
  isLinkTokenValid,
  LOGIN_LINK_USER,
  mayChangeSite,
  parseBasicAuth,
  sameAccess,
} from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { type Clock, waitAtMost } from '../../../core/base/time/index.ts';
import type { Sessions } from './sessions.ts';

export type User = Pick<Delegation, 'username' | 'role' | 'scope'>;

declare module 'fastify' {
  interface FastifyRequest {
    /** Undefined on routes that need no login. */
    user: User | undefined;
  }
}

export function delegationOf({ user, entry }: FastifyRequest): Delegation {
  return { ...(user as User), isLocal: entry.isLocal };
}

/** The roles that may log in to the console; device and gateway accounts may not. */
const ROLES: readonly string[] = ['operator', 'staff', 'reader', 'console'];
const RECORD_WAIT_MS = 5_000;
const GRACE_MS = 1_000;

const BUILT_IN_ROLES = new Map([
  [LOGIN_LINK_USER, 'operator'],
  ['console', 'reader'],
]);

export class LoginThrottled extends LatticeError {
  readonly retryAfterS: number;

  constructor(retryAfterS: number) {
    super('AUTH_THROTTLED', `Too many failed logins; wait ${retryAfterS} s.`);
    this.retryAfterS = retryAfterS;
  }
}

interface Options {
  authenticator: Authenticator;
  sessions: Sessions;
  accessToken: string;
  clock: Clock;
  /** In monotonic time. Earlier login links are void. */
  startedMs: number;
}

/** Authenticates by session cookie, login link token, or username and password. */
export class Login {
  readonly #options: Options;
  readonly #awaitingRecord = new Set<() => void>();

  constructor(options: Options) {
    this.#options = options;
    options.authenticator.directory.onChange(() => {
      for (const check of this.#awaitingRecord) check();
    });
  }

  /**
   * Starts a session and sets its cookie. If the user's account has just changed, pass the account's `updatedMs`: the method then first
   * waits up to RECORD_WAIT_MS for that change to reach this console's account directory.
   */
  async open(request: FastifyRequest, reply: FastifyReply, username: string, { isLong = false, updatedMs = 0 } = {}) {
    const { sessions, authenticator, clock } = this.#options;
    const hasRecord = (): boolean => authenticator.directory.updatedMs(username) >= updatedMs;
    if (!hasRecord()) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const check = () => hasRecord() && resolve();
      this.#awaitingRecord.add(check);
      await waitAtMost(clock, RECORD_WAIT_MS, promise);
      this.#awaitingRecord.delete(check);
    }
    reply.header(
      'set-cookie',
      await sessions.open(username, request.entry.isSecure, isLong, request.headers['user-agent']),
    );
  }

  /** A password change closes the user's open connections. This exempts the request's own connection, so that it gets its response. */
  keepConnection({ socket }: FastifyRequest): void {
    this.#options.authenticator.openLogins.release(socket);
  }

  /** Undefined without a session or HTTP Basic credentials. Throws as `withPassword` does. */
  async userOf(request: FastifyRequest, { raw }: FastifyReply): Promise<User | undefined> {
    const { sessions, authenticator } = this.#options;
    const { cookie } = request.headers;
    const user = this.#named((await sessions.load(cookie))?.username);
    if (user !== undefined) {
      const isValid = (): boolean => sameAccess(this.#named(sessions.find(cookie)?.username), user);
      // Revoking the login closes this socket, but only while this response is unfinished. After that, a reverse proxy may be using the
      // socket for other users' requests.
      authenticator.openLogins.add(request.socket, user.username, () => raw.writableFinished || isValid());
      // Once the session is invalid, ends the event stream at once. Any other response is rechecked every GRACE_MS, and is aborted only if
      // it was already being sent at the previous check, as with a long download.
      const check = (hasBegun = false): void => {
        if (raw.destroyed || raw.writableEnded || isValid()) return;
        const { headersSent } = raw;
        if (headersSent && request.routeOptions.url === '/api/stream') raw.end();
        else if (hasBegun) raw.destroy();
        else this.#options.clock.setTimer(GRACE_MS, () => check(headersSent));
      };
      if (!raw.destroyed) raw.once('close', sessions.lists.watch(user.username, check));
      return user;
    }
    const basic = parseBasicAuth(request.headers.authorization);
    return basic && this.#named(await this.withPassword(request, basic.username, basic.password));
  }

  /** The role is looked up for each request, so a session does not outlive a demotion. */
  #named(username: string | undefined): User | undefined {
    if (username === undefined || !this.#options.authenticator.directory.isComplete) return undefined;
    const { role = BUILT_IN_ROLES.get(username), scope } =
      this.#options.authenticator.directory.users.get(username) ?? {};
    return role === 'operator' || role === 'staff' || role === 'reader'
      ? { username, role, ...(scope && { scope }) }
      : undefined;
  }

  /** Returns the username. Throws AUTH_FAILED, TLS_REQUIRED or LoginThrottled. */
  async withPassword({ ip, socket, entry }: FastifyRequest, username: string, password: string): Promise<string> {
    const result = await this.#options.authenticator.login({ address: ip, socket, username, password });
    if (result.outcome === 'throttled') throw new LoginThrottled(result.retryAfterS);
    if (result.outcome === 'wrong' || !ROLES.includes(result.identity.role)) {
      throw new LatticeError('AUTH_FAILED', 'Incorrect username or password.');
    }
    if (entry.isExposed && mayChangeSite(result.identity))
      throw new LatticeError('TLS_REQUIRED', `${username} can change the site, and needs TLS from another machine.`);
    return result.identity.username;
  }

  /** The login link's token has 128 bits, so attempts need no throttling. */
  isToken(token: string): boolean {
    const { accessToken, clock, startedMs } = this.#options;
    const uptimeMs = clock.monotonicMs() - startedMs;
    return equalSecrets(token, accessToken) || isLinkTokenValid(accessToken, token, clock.wallMs(), uptimeMs);
  }
}
