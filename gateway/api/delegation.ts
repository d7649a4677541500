import type { FastifyInstance, FastifyRequest } from 'fastify';
import {
  type Authenticator,
  DELEGATION_HEADER,
  type Delegation,
  LOGIN_LINK_USER,
  type SiteKeyRing,
  verifyDelegation,
} from '../../core/auth/index.ts';
import { LatticeError } from '../../core/errors/index.ts';
import { waitAtMost } from '../../core/time/index.ts';
import type { Act } from '../cluster/audit-log/index.ts';
import { type AuditParts, beginAudit } from './audit.ts';
import { describeError } from './errors.ts';

declare module 'fastify' {
  interface FastifyRequest {
    /** Set when the console sent the request for a user; `identity` is then that user. */
    delegation: Delegation | undefined;
  }
}

type Parts = AuditParts & { authenticator: Authenticator };

/** An audit entry lists at most this many of a request's ids, and only counts the rest. */
const IDS_LISTED_MAX = 100;
const AUDIT_WAIT_MS = 2_000;

/** Lets the console act for its users, on the routes that it may use. Add it after the hook that authenticates. */
export function acceptDelegation(app: FastifyInstance, keys: SiteKeyRing, parts: Parts): void {
  const failures = new WeakMap<FastifyRequest, Awaited<ReturnType<typeof beginAudit>>>();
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
    const known = parts.authenticator.directory.users.get(username);
    const roles = [delegation.role, known?.role ?? (username === LOGIN_LINK_USER ? 'operator' : 'reader')];
    const mayOperate = roles.every((role) => role === 'operator' || role === 'staff');
    const role = !mayOperate ? 'reader' : roles.includes('staff') ? 'staff' : 'operator';
    const scope = known?.scope ?? delegation.scope;
    request.identity = { username, role, ...(scope && { scope }) };
    request.delegation = delegation;
    return undefined;
  });
  app.addHook('preHandler', async (request) => {
    const { audit, isSelfAudited } = request.routeOptions.config.operation ?? {};
    if (audit === undefined || isSelfAudited) return;
    const begin = async () => failures.set(request, await beginAudit(parts, request, detailsOf(request)));
    if (request.delegation) await begin();
    // Users with the role `staff` cannot write audit entries, so the gateway does. The write needs a quorum, and the wait for it is limited
    // so that an urgent request, such as stopping a pump, also works without one.
    else if (request.identity?.role === 'staff') await waitAtMost(parts.clock, AUDIT_WAIT_MS, begin()).catch(() => {});
  });
  app.addHook('onError', async (request, _reply, error) => failures.get(request)?.(error));
}

export function assertConsole({ delegation }: FastifyRequest): void {
  if (delegation?.username !== 'console')
    throw new LatticeError('REFUSED_FOR_SAFETY', 'Only the console itself may do this.');
}

function detailsOf({ params, body }: FastifyRequest): Act['details'] {
  const { ids, weight, state } = (body ?? {}) as Act['details'];
  return {
    ...(params as Record<string, string>),
    ...(ids !== undefined && { ids }),
    ...(Array.isArray(ids) && { ids: ids.slice(0, IDS_LISTED_MAX), count: ids.length }),
    ...(weight !== undefined && { weight }),
    ...(typeof state === 'string' && { state: state.slice(0, 128) }),
  };
}
