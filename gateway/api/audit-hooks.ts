import type { FastifyInstance, FastifyRequest } from 'fastify';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { WARNING_HEADER } from '../../core/clients/gateway-client/index.ts';
import type { Act } from '../cluster/audit-log/index.ts';
import { type AuditParts, beginAudit, callerWarnings } from './audit.ts';
import type { RequestAudit } from './request-audit.ts';

/** An audit entry lists at most this many of a request's ids, and only counts the rest. */
const IDS_LISTED_MAX = 100;
/** A longer list or object is logged as the start of its JSON. */
const JSON_LENGTH_MAX = 8_192;
/** The body fields that say what a request concerns. None holds a secret. */
const LOGGED_FIELDS = [
  'device',
  'devices',
  'deviceTimerMs',
  'failingMax',
  'first',
  'forMs',
  'graceMs',
  'isRemoved',
  'name',
  'patienceMs',
  'publicKey',
  'role',
  'root',
  'run',
  'state',
  'to',
  'username',
  'version',
  'waves',
  'weight',
  'where',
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
  app.addHook('onSend', (request, reply, payload, done) => {
    const warnings = callerWarnings.get(request);
    if (warnings) reply.header(WARNING_HEADER, [reply.getHeader(WARNING_HEADER) ?? [], ...warnings].flat().join(' '));
    done(null, payload);
  });
  app.addHook('onError', async (request, _reply, error) => void (await failures.get(request)?.(error)));
}

function detailsOf({ params, body }: FastifyRequest): Act['details'] {
  const { ids, manifest, record, ...rest } = Object(body);
  const fields: Record<string, unknown> = {
    ...Object(typeof manifest === 'string' ? tryParseJson(manifest) : manifest),
    ...Object(record),
    ...rest,
  };
  const logged = LOGGED_FIELDS.flatMap((name) => {
    const value = fields[name];
    if (typeof value === 'string') return [[name, value.slice(0, 256)]];
    const json = JSON.stringify(value ?? undefined);
    return json === undefined ? [] : [[name, json.length > JSON_LENGTH_MAX ? json.slice(0, JSON_LENGTH_MAX) : value]];
  });
  return {
    ...Object.fromEntries(logged),
    ...(params as Record<string, string>),
    ...(ids !== undefined && { ids }),
    ...(Array.isArray(ids) && { ids: ids.slice(0, IDS_LISTED_MAX), count: ids.length }),
  };
}
