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

export function actorOf({ identity, delegation }: FastifyRequest): Record<string, string> {
  return { by: identity?.username ?? '', ...(delegation && { via: 'console' }) };
}

/**
 * Writes a request's audit event before the operation runs. Resolves with a function that records a failure, or undefined on a
 * gateway without consensus.
 */
export async function beginAudit(parts: AuditParts, request: FastifyRequest, details: Act['details']) {
  const [log, act] = [auditLogOf(parts), request.routeOptions.config.operation?.audit];
  if (log === undefined || act === undefined) return undefined;
  const who = actorOf(request);
  const entered = await auditedTransaction(log, { act, details: { ...details, ...who } });
  if (!entered.succeeded) throw new LatticeError('COORDINATION_REJECTED', 'The audit entry could not be written.');
  return async (error: unknown): Promise<void> => {
    const failure = { sequence: entered.entry.sequence, code: codeOf(error), reason: messageOf(error).slice(0, 500) };
    // Ignores a failed audit write, so that the user still gets the original error.
    await auditedTransaction(log, { act: `${act}.failed`, details: { ...failure, ...who } }).catch(() => {});
  };
}

export async function auditedRequest<T>(
  parts: AuditParts,
  request: FastifyRequest,
  details: Act['details'],
  action: () => Promise<T>,
): Promise<T> {
  const auditFailure = await beginAudit(parts, request, details);
  return action().catch(async (error: unknown) => {
    await auditFailure?.(error);
    throw error;
  });
}
