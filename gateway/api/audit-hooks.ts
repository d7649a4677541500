import type { FastifyInstance, FastifyRequest } from 'fastify';
import type { Act } from '../cluster/audit-log/index.ts';
import { type AuditParts, beginAudit } from './audit.ts';
import type { RequestAudit } from './request-audit.ts';

/** An audit entry lists at most this many of a request's ids, and only counts the rest. */
const IDS_LISTED_MAX = 100;
/** The body fields that say what a request concerns. None holds a secret. */
const LOGGED_FIELDS = [
  'device',
  'graceMs',
  'isRemoved',
  'name',
  'role',
  'state',
  'to',
  'username',
  'version',
  'weight',
];

/** Writes the entry of every operation that has an audit event, unless its handler does. The console's changes need a quorum for that. */
export function auditOperations(app: FastifyInstance, parts: AuditParts & { requestAudit?: RequestAudit }): void {
  const failures = new WeakMap<FastifyRequest, ((error: unknown) => Promise<unknown>) | undefined>();
  app.addHook('preHandler', async (request) => {
    const { audit, isSelfAudited } = request.routeOptions.config.operation ?? {};
    if (audit === undefined || isSelfAudited) return;
    const details = detailsOf(request);
    const begun = request.delegation
      ? beginAudit(parts, request, details)
      : parts.requestAudit?.begin(request, details);
    failures.set(request, await begun);
  });
  app.addHook('onError', async (request, _reply, error) => void (await failures.get(request)?.(error)));
}

function detailsOf({ params, body }: FastifyRequest): Act['details'] {
  const { ids, manifest, record, ...rest } = Object(body);
  const fields: Record<string, unknown> = { ...Object(manifest), ...Object(record), ...rest };
  const logged = LOGGED_FIELDS.flatMap((name) => {
    const value = fields[name];
    if (typeof value === 'string') return [[name, value.slice(0, 256)]];
    return typeof value === 'number' || typeof value === 'boolean' ? [[name, value]] : [];
  });
  return {
    ...Object.fromEntries(logged),
    ...(params as Record<string, string>),
    ...(ids !== undefined && { ids }),
    ...(Array.isArray(ids) && { ids: ids.slice(0, IDS_LISTED_MAX), count: ids.length }),
  };
}
