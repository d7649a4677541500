import type { FastifyRequest } from 'fastify';
import {
  type Authenticator,
  type Delegation,
  equalSecrets,
  LOGIN_LINK_USER,
  parseBasicAuth,
} from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import type { Sessions } from './sessions.ts';

export type User = Pick<Delegation, 'username' | 'role'>;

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
const ROLES: readonly string[] = ['operator', 'reader', 'console'];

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

/** Authenticates by session cookie, login link token, or username and password. */
export class Login {
  readonly #options: { authenticator: Authenticator; sessions: Sessions; accessToken: string };

  constructor(options: { authenticator: Authenticator; sessions: Sessions; accessToken: string }) {
    this.#options = options;
  }

  /** Undefined without a session or HTTP Basic credentials. Throws as `withPassword` does. */
  async userOf(request: FastifyRequest): Promise<User | undefined> {
    const { sessions, authenticator } = this.#options;
    const { cookie } = request.headers;
    const ofSession = (): User | undefined => this.#named(sessions.usernameOf(cookie));
    const user = ofSession();
    if (user !== undefined) {
      authenticator.openLogins.add(request.socket, user.username, () => ofSession()?.role === user.role);
      return user;
    }
    const basic = parseBasicAuth(request.headers.authorization);
    return basic && this.#named(await this.withPassword(request, basic.username, basic.password));
  }

  /** The role is looked up for each request, so a session does not outlive a demotion. */
  #named(username: string | undefined): User | undefined {
    if (username === undefined || !this.#options.authenticator.directory.isComplete) return undefined;
    const role = this.#options.authenticator.directory.users.get(username)?.role ?? BUILT_IN_ROLES.get(username);
    return role === 'operator' || role === 'reader' ? { username, role } : undefined;
  }

  /** Returns the username. Throws AUTH_FAILED or LoginThrottled. */
  async withPassword({ ip, socket }: FastifyRequest, username: string, password: string): Promise<string> {
    const result = await this.#options.authenticator.login({ address: ip, socket, username, password });
    if (result.outcome === 'throttled') throw new LoginThrottled(result.retryAfterS);
    if (result.outcome === 'wrong' || !ROLES.includes(result.identity.role)) {
      throw new LatticeError('AUTH_FAILED', 'Incorrect username or password.');
    }
    return result.identity.username;
  }

  /** The login link's token has 128 bits, so attempts need no throttling. */
  isToken(token: string): boolean {
    return equalSecrets(token, this.#options.accessToken);
  }
}
