import type { FastifyInstance, FastifyReply } from 'fastify';
import {
  type Authenticator,
  admitsScope,
  type Identity,
  parseBasicAuth,
  type Role,
  type ScopeRule,
  type Sees,
} from '../../auth/index.ts';
import { ERROR_CODES, type ErrorCode } from '../../base/errors/index.ts';
import { needsTls } from './plaintext.ts';

declare module 'fastify' {
  interface FastifyRequest {
    /** The authenticated caller; undefined on the open route. */
    identity: Identity | undefined;
    /**
     * Tests whether the caller may see a device. A gateway or the console sets it for a user who is limited to some devices (a scope),
     * unless the route's `scope` rule is `open`.
     */
    sees: Sees | undefined;
  }
  interface FastifyContextConfig {
    /** Whether devices may also read the route, with their release passwords. */
    isForDevices?: boolean;
    /** An account that has prefixes may use the route, whatever its scope. */
    isForPrefixes?: boolean;
    /** The route takes no password, and authenticates its callers itself. */
    hasOwnAuthentication?: boolean;
    scope?: ScopeRule | undefined;
  }
}

/** The roles that may read the status of a broker or gateway. Devices may not. */
const READERS: ReadonlySet<Role> = new Set(['operator', 'staff', 'reader', 'console', 'gateway']);

/** Requires HTTP Basic auth on every route except `openRoute`. Responds with 401, or 429 and Retry-After when throttled. */
export function letReadersIn(app: FastifyInstance, authenticator: Authenticator, openRoute: string): void {
  app.decorateRequest('identity', undefined);
  app.addHook('onRequest', async (request, reply) => {
    if (request.routeOptions.url === openRoute || request.routeOptions.config.hasOwnAuthentication) return;
    const credentials = parseBasicAuth(request.headers.authorization);
    if (credentials === undefined) return refuse(reply, 401, 'AUTH_REQUIRED');
    const login = { address: request.ip, socket: request.socket, ...credentials };
    if (request.routeOptions.config.isForDevices && authenticator.mayReadReleases(login)) return undefined;
    const result = await authenticator.login(login);
    if (result.outcome === 'throttled') {
      if (result.isOtherVersion) return refuse(reply, 503, 'VERSION_MISMATCH');
      return refuse(reply.header('retry-after', result.retryAfterS), 429, 'AUTH_THROTTLED');
    }
    if (result.outcome === 'wrong' || !READERS.has(result.identity.role)) return refuse(reply, 401, 'AUTH_FAILED');
    if (needsTls(authenticator, result.identity, request.socket)) return refuse(reply, 403, 'TLS_REQUIRED');
    const { scope, isForPrefixes } = request.routeOptions.config;
    if (result.identity.scope && !admitsScope(scope) && !(isForPrefixes && result.identity.prefixes))
      return refuse(reply, 403, 'OUT_OF_SCOPE');
    request.identity = result.identity;
    return undefined;
  });
}

function refuse(reply: FastifyReply, status: 401 | 403 | 429 | 503, code: ErrorCode): FastifyReply {
  if (status === 401) reply.header('www-authenticate', 'Basic realm="lattice"');
  return reply.code(status).send({ code, ...ERROR_CODES[code] });
}
