import type { FastifyReply, FastifyRequest } from 'fastify';
import {
  type Authenticator,
  type Identity,
  type LoginResult,
  parseBasicAuth,
  type Role,
} from '../../core/auth/index.ts';
import { sendError } from './errors.ts';

export type Right = 'read' | 'write';

const RIGHTS: Record<Role, readonly Right[]> = {
  operator: ['read', 'write'],
  gateway: ['read', 'write'],
  store: ['read', 'write'],
  console: ['read'],
  reader: ['read'],
  device: [],
  client: [],
};

export function mayDo(identity: Identity, right: Right): boolean {
  return RIGHTS[identity.role].includes(right);
}

/**
 * What each connection has proven with its last header. Checking a password costs more than storing a point, and whoever keeps a
 * connection sends the same one with each request.
 */
const proven = new WeakMap<object, { authorization: string; identity: Identity }>();

/** What came of a login before the HTTP server had the connection: asked again, a wrong password would count twice. */
const tried = new WeakMap<object, { authorization: string; result: LoginResult }>();

export function passOnLogin(socket: object, authorization: string, result: LoginResult): void {
  tried.set(socket, { authorization, result });
}

/**
 * Who sends the request, by HTTP Basic or by the parameters `u` and `p` (in the query string or in a form). Answers 401
 * and returns undefined when that is nobody who may use the store; 429 with Retry-After after too many wrong tries.
 */
export async function authenticate(
  authenticator: Authenticator,
  request: FastifyRequest,
  reply: FastifyReply,
  parameters: URLSearchParams,
): Promise<Identity | undefined> {
  const { authorization } = request.headers;
  const known = proven.get(request.socket);
  if (known !== undefined && known.authorization === authorization) return known.identity;
  const basic = parseBasicAuth(authorization);
  const username = basic?.username ?? parameters.get('u');
  const password = basic?.password ?? parameters.get('p');
  if (username !== null && password !== null) {
    const earlier = tried.get(request.socket);
    tried.delete(request.socket);
    const result =
      earlier !== undefined && earlier.authorization === authorization
        ? earlier.result
        : await authenticator.login({ address: request.ip, socket: request.socket, username, password });
    if (result.outcome === 'known' && RIGHTS[result.identity.role].length > 0) {
      if (basic !== undefined && authorization !== undefined) {
        proven.set(request.socket, { authorization, identity: result.identity });
      }
      return result.identity;
    }
    if (result.outcome === 'throttled') {
      sendError(reply.header('retry-after', result.retryAfterS), 429, 'authorization failed: too many attempts');
      return undefined;
    }
  }
  reply.header('www-authenticate', 'Basic realm="InfluxDB"');
  sendError(reply, 401, 'authorization failed');
  return undefined;
}
