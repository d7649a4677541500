import type { FastifyRequest } from 'fastify';
import {
  type Authenticator,
  type Delegation,
  equalSecrets,
  LOGIN_LINK_USER,
  parseBasicAuth,
} from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { isLoopback } from '../../../core/net/index.ts';
import type { Sessions } from './sessions.ts';

export type User = Pick<Delegation, 'username' | 'role'>;

declare module 'fastify' {
  interface FastifyRequest {
    /** Who is logged in; undefined on the open routes. */
    user: User | undefined;
  }
}

/** The user of a request that needed a login, as a gateway is told. */
export function delegationOf({ user, ip, socket }: FastifyRequest): Delegation {
  return { ...(user as User), isLocal: isLoopback(ip) || ip === socket.localAddress };
}

/** Devices and gateways have accounts too, but no business here. */
const ROLES: readonly string[] = ['operator', 'reader', 'console'];

const BUILT_IN_ROLES = new Map([
  [LOGIN_LINK_USER, 'operator'],
  ['console', 'reader'],
]);

/** AUTH_THROTTLED, and how long to wait. */
export class LoginThrottled extends LatticeError {
  readonly retryAfterS: number;

  constructor(retryAfterS: number) {
    super('AUTH_THROTTLED', `Too many failed logins; wait ${retryAfterS} s.`);
    this.retryAfterS = retryAfterS;
  }
}

/** Who may see the mesh: a session's cookie, the token of the login link, or a user name and a password. */
export class Login {
  readonly #options: { authenticator: Authenticator; sessions: Sessions; accessToken: string };

  constructor(options: { authenticator: Authenticator; sessions: Sessions; accessToken: string }) {
    this.#options = options;
  }

  /** The user behind a request; undefined when it has neither a session nor HTTP Basic. Throws as withPassword does. */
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

  /** Checks a user name and a password and returns the name. Throws AUTH_FAILED or LoginThrottled. */
  async withPassword({ ip, socket }: FastifyRequest, username: string, password: string): Promise<string> {
    const result = await this.#options.authenticator.login({ address: ip, socket, username, password });
    if (result.outcome === 'throttled') throw new LoginThrottled(result.retryAfterS);
    if (result.outcome === 'wrong' || !ROLES.includes(result.identity.role)) {
      throw new LatticeError('AUTH_FAILED', 'Incorrect username or password.');
    }
    return result.identity.username;
  }

  /** Whether this is the token of the login link. It has 128 bits, so guessing it needs no throttle. */
  isToken(token: string): boolean {
    return equalSecrets(token, this.#options.accessToken);
  }
}
