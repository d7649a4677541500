import type { FastifyInstance, FastifyRequest } from 'fastify';
import {
  type Authenticator,
  DELEGATION_HEADER,
  type Delegation,
  LOGIN_LINK_USER,
  verifyDelegation,
} from '../../core/auth/index.ts';
import { LatticeError } from '../../core/errors/index.ts';
import { consoleRoute } from '../../core/gateway-client/index.ts';
import type { Act } from '../cluster/audit-log/index.ts';
import { type AuditParts, enterRequest } from './audit.ts';
import { describeError } from './coordination/responses.ts';

declare module 'fastify' {
  interface FastifyRequest {
    /** Set when the console sent the request for a user; `identity` is then that user. */
    delegation: Delegation | undefined;
  }
}

/** Ids of a request that an audit entry lists; it counts the rest. */
const IDS_LISTED_MAX = 100;

/** Lets the console act for its users, on the routes that it may use. Add it after the hook that authenticates. */
export function acceptDelegation(app: FastifyInstance, parts: AuditParts & { authenticator: Authenticator }): void {
  const failures = new WeakMap<FastifyRequest, (error: unknown) => Promise<void>>();
  app.decorateRequest('delegation', undefined);
  app.addHook('onRequest', async (request, reply) => {
    const header = request.headers[DELEGATION_HEADER];
    if (header === undefined || request.is404) return undefined;
    const refuse = (reason: string) =>
      reply.code(403).send(describeError(new LatticeError('REFUSED_FOR_SAFETY', reason)));
    const isConsole = request.identity?.role === 'console';
    const delegation = isConsole ? verifyDelegation(parts.config, String(header), request) : undefined;
    if (delegation === undefined) {
      return refuse("The console's credentials.sessionKey is not this site's; see `lattice key derive`.");
    }
    if (routeOf(request) === undefined) return refuse('This operation is not available through the console.');
    const { username } = delegation;
    const known = parts.authenticator.directory.users.get(username)?.role;
    const isOperator = known === undefined ? username === LOGIN_LINK_USER : known === 'operator';
    request.identity = { username, role: isOperator ? delegation.role : 'reader' };
    request.delegation = delegation;
    return undefined;
  });
  app.addHook('preHandler', async (request) => {
    const act = request.delegation && request.identity?.role === 'operator' ? routeOf(request)?.act : undefined;
    if (act !== undefined)
      failures.set(request, await enterRequest(parts, request, { act, details: detailsOf(request) }));
  });
  app.addHook('onError', async (request, _reply, error) => failures.get(request)?.(error));
}

function routeOf({ method, routeOptions }: FastifyRequest): ReturnType<typeof consoleRoute> {
  return consoleRoute(method, routeOptions.url ?? '');
}

function detailsOf({ params, body }: FastifyRequest): Act['details'] {
  const { ids, weight } = (body ?? {}) as Act['details'];
  return {
    ...(params as Record<string, string>),
    ...(ids !== undefined && { ids }),
    ...(Array.isArray(ids) && { ids: ids.slice(0, IDS_LISTED_MAX), count: ids.length }),
    ...(weight !== undefined && { weight }),
  };
}
