import type { FastifyRequest } from 'fastify';
import { codeOf, LatticeError, messageOf } from '../../core/errors/index.ts';
import type { Clock } from '../../core/time/index.ts';
import { type Act, type AuditAuthor, auditedTransaction } from '../cluster/audit-log/index.ts';
import type { Consensus } from '../cluster/bootstrap/index.ts';

export interface AuditParts {
  /** Undefined on a gateway without consensus. */
  agreement: Consensus | undefined;
  /** Signs this gateway's audit entries. */
  author?: AuditAuthor | undefined;
  clock: Clock;
}

export function auditLogOf({ agreement, author, clock }: AuditParts) {
  return agreement && author && { group: agreement.coordinator, clock, author };
}

/** The details of an audit entry that name the user behind a request. */
export function actorOf({ identity, delegation }: FastifyRequest): Record<string, string> {
  return { by: identity?.username ?? '', ...(delegation && { via: 'console' }) };
}

/**
 * Enters the audit event of a request's operation, with its user as `by`, before it is carried out. Resolves with a function that
 * enters its failure. Rejects as the audit log does; a gateway without consensus has none.
 */
export async function enterRequest(parts: AuditParts, request: FastifyRequest, details: Act['details']) {
  const [log, act] = [auditLogOf(parts), request.routeOptions.config.operation?.audit];
  if (log === undefined || act === undefined) return undefined;
  const who = actorOf(request);
  const entered = await auditedTransaction(log, { act, details: { ...details, ...who } });
  if (!entered.succeeded) throw new LatticeError('COORDINATION_REJECTED', 'The audit entry could not be written.');
  return async (error: unknown): Promise<void> => {
    const failure = { sequence: entered.entry.sequence, code: codeOf(error), reason: messageOf(error).slice(0, 500) };
    // The user has to hear of the first error, even if it cannot be entered.
    await auditedTransaction(log, { act: `${act}.failed`, details: { ...failure, ...who } }).catch(() => {});
  };
}

/** Enters the request's event, carries out `action`, and enters its failure if it fails. */
export async function auditedRequest<T>(
  parts: AuditParts,
  request: FastifyRequest,
  details: Act['details'],
  action: () => Promise<T>,
): Promise<T> {
  const enterFailure = await enterRequest(parts, request, details);
  return action().catch(async (error: unknown) => {
    await enterFailure?.(error);
    throw error;
  });
}
