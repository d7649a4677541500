import type { FastifyInstance, FastifyRequest } from 'fastify';
import {
  type Authenticator,
  DELEGATION_HEADER,
  type Delegation,
  LOGIN_LINK_USER,
  type SiteKeyRing,
  verifyDelegation,
} from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { describeError } from './errors.ts';

declare module 'fastify' {
  interface FastifyRequest {
    /** Set when the console sent the request for a user; `identity` is then that user. */
    delegation: Delegation | undefined;
  }
}

/** Lets the console act for its users, on the routes that it may use. Add it after the hook that authenticates. */
export function acceptDelegation(app: FastifyInstance, keys: SiteKeyRing, authenticator: Authenticator): void {
  app.decorateRequest('delegation', undefined);
  app.addHook('onRequest', async (request, reply) => {
    const header = request.headers[DELEGATION_HEADER];
    if (header === undefined || request.is404) return undefined;
    const refuse = (reason: string) =>
      reply.code(403).send(describeError(new LatticeError('REFUSED_FOR_SAFETY', reason)));
    const isConsole = request.identity?.role === 'console';
    const delegation = isConsole ? verifyDelegation(keys, String(header), request) : undefined;
    if (delegation === undefined) {
      return refuse("The console's credentials.sessionKey is not this site's; see `lattice key derive`.");
    }
    const { operation } = request.routeOptions.config;
    if (!operation?.console || operation.method !== request.method)
      return refuse('This operation is not available through the console.');
    const { username } = delegation;
    const known = authenticator.directory.users.get(username);
    const roles = [delegation.role, known?.role ?? (username === LOGIN_LINK_USER ? 'operator' : 'reader')];
    const mayOperate = roles.every((role) => role === 'operator' || role === 'staff');
    const role = !mayOperate ? 'reader' : roles.includes('staff') ? 'staff' : 'operator';
    const scope = known?.scope ?? delegation.scope;
    request.identity = {
      username,
      role,
      ...(scope && { scope }),
      ...(known?.prefixes && { prefixes: known.prefixes }),
    };
    request.delegation = delegation;
    return undefined;
  });
}

export function assertConsole({ delegation }: FastifyRequest): void {
  if (delegation?.username !== 'console')
    throw new LatticeError('REFUSED_FOR_SAFETY', 'Only the console itself may do this.');
}

/** Refuses the fields that only a direct caller may set, such as an ACL, so that a compromised console gains nothing by them. */
export function assertDirect({ delegation }: FastifyRequest, fields: Record<string, unknown>): void {
  const [given] = Object.entries(fields).find(([, value]) => value !== undefined) ?? [];
  if (delegation && given) throw new LatticeError('REFUSED_FOR_SAFETY', `${given} cannot be set through the console.`);
}
