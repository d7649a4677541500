import type { FastifyRequest } from 'fastify';
import { codeOf, LatticeError, messageOf } from '../../core/errors/index.ts';
import type { Clock } from '../../core/time/index.ts';
import { type Act, type AuditAuthor, auditedTransaction, enrolAuthor } from '../cluster/audit-log/index.ts';
import type { Agreement } from '../cluster/bootstrap/index.ts';

export interface AuditParts {
  config: { siteKey: string };
  agreement: Agreement | undefined;
  author?: AuditAuthor | undefined;
  clock: Clock;
}

/** The details of an audit entry that name the user behind a request. */
export function actorOf({ identity, delegation }: FastifyRequest): Record<string, string> {
  return { by: identity?.username ?? '', ...(delegation && { via: 'console' }) };
}

/**
 * Enters an operation in the audit log, with the request's user as `by`, before it is carried out. Resolves with a function that
 * enters its failure. Rejects as the audit log does; a gateway without consensus has none.
 */
export async function enterRequest(
  { config, agreement, author, clock }: AuditParts,
  request: FastifyRequest,
  { act, details }: Act,
): Promise<(error: unknown) => Promise<void>> {
  if (agreement === undefined || author === undefined) return async () => {};
  const log = { group: agreement.coordinator, clock, author };
  const who = actorOf(request);
  await enrolAuthor(log, config.siteKey, author);
  const entered = await auditedTransaction(log, { act, details: { ...details, ...who } });
  if (!entered.succeeded) throw new LatticeError('COORDINATION_REJECTED', 'The audit entry could not be written.');
  return async (error) => {
    const failure = { sequence: entered.entry.sequence, code: codeOf(error), reason: messageOf(error).slice(0, 500) };
    // The user has to hear of the first error, even if it cannot be entered.
    await auditedTransaction(log, { act: `${act}.failed`, details: { ...failure, ...who } }).catch(() => {});
  };
}
