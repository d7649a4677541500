import type { FastifyRequest } from 'fastify';
import { codeOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { ENTRY_HEADER } from '../../core/operations/delivery.ts';
import {
  type Act,
  type AuditAuthor,
  type AuditEntry,
  auditedTransaction,
  entryAt,
} from '../cluster/audit-log/index.ts';
import type { Consensus } from '../cluster/bootstrap/index.ts';

/** A caller's own entry can stand for a request for this long. */
const ENTRY_AGE_MS_MAX = 600_000;

export interface AuditParts {
  agreement: Consensus;
  /** Signs this gateway's audit entries. */
  author: AuditAuthor;
  clock: Clock;
}

/** The warnings that a response's header will have, besides those that its handler sets. */
export const callerWarnings = new WeakMap<FastifyRequest, Set<string>>();

export function warnCaller(request: FastifyRequest, warning: string): void {
  callerWarnings.getOrInsert(request, new Set()).add(warning);
}

export function auditLogOf({ agreement, author, clock }: AuditParts) {
  return { group: agreement.coordinator, clock, author };
}

export function actorOf({ identity, delegation }: FastifyRequest): Record<string, string> {
  return { by: identity?.username ?? '', ...(delegation && { via: 'console' }) };
}

/** The entry that the request names, if its caller has written it recently. */
export async function callersEntry(
  { agreement, clock }: AuditParts,
  request: FastifyRequest,
): Promise<AuditEntry | undefined> {
  const sequence = Number(request.headers[ENTRY_HEADER]);
  const entry = await entryAt(agreement.coordinator, sequence).catch(() => undefined);
  // A remote user's author name ends in the start of its key.
  const isOwn = entry?.author.replace(/@[\da-f]{8}$/, '') === request.identity?.username;
  return entry && isOwn && Math.abs(clock.wallMs() - entry.atMs) < ENTRY_AGE_MS_MAX ? entry : undefined;
}

/** `sequence` is that of the operation's own entry, unless that is deferred. */
export function failureOf(act: string, sequence: number | undefined, error: unknown, request: FastifyRequest): Act {
  const failure = { ...(sequence && { sequence }), code: codeOf(error), reason: messageOf(error).slice(0, 500) };
  return { act: `${act}.failed`, details: { ...failure, ...actorOf(request) } };
}

/**
 * Writes a request's audit event before the operation runs. Resolves with a function that records a failure, or undefined if the
 * operation has no event.
 */
export async function beginAudit(
  parts: AuditParts,
  request: FastifyRequest,
  details: Act['details'],
  act = request.routeOptions.config.operation?.audit,
) {
  const log = auditLogOf(parts);
  if (act === undefined) return undefined;
  const who = actorOf(request);
  const entered = await auditedTransaction(log, { act, details: { ...details, ...who } });
  if (!entered.succeeded) throw new LatticeError('COORDINATION_REJECTED', 'The audit entry could not be written.');
  return async (error: unknown): Promise<void> => {
    // Ignores a failed audit write, so that the user still gets the original error.
    await auditedTransaction(log, failureOf(act, entered.entry.sequence, error, request)).catch(() => {});
  };
}

export async function auditedRequest<T>(
  parts: AuditParts,
  request: FastifyRequest,
  details: Act['details'],
  action: () => Promise<T>,
  act?: string,
): Promise<T> {
  const auditFailure = await beginAudit(parts, request, details, act);
  return action().catch(async (error: unknown) => {
    await auditFailure?.(error);
    throw error;
  });
}
