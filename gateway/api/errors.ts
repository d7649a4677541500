import type { FastifyReply } from 'fastify';
import { z } from 'zod';
import { fullRemedyOf } from '../../core/base/errors/codes.ts';
import {
  codeOf,
  ERROR_CODES,
  type ErrorCode,
  type ErrorFacts,
  factsOf,
  LatticeError,
  messageOf,
  schemaFacts,
} from '../../core/base/errors/index.ts';

/** The HTTP status for each error code. Any other error is a fault of the gateway, and gets 500. */
const STATUSES: Partial<Record<ErrorCode, number>> = {
  ALERT_RULE_INVALID: 400,
  SITE_NOT_FOUND: 404,
  ALERT_RULE_UNKNOWN: 404,
  ALERT_RULE_EXISTS: 409,
  ALERT_NOT_FIRING: 409,
  ALERT_CONTACT_UNKNOWN: 404,
  ALERT_CONTACT_CONFLICT: 409,
  AUTOMATION_INVALID: 400,
  AUTOMATION_UNKNOWN: 404,
  AUTOMATION_CONFLICT: 409,
  BOARD_INVALID: 400,
  BOARD_UNKNOWN: 404,
  PROFILE_UNKNOWN: 404,
  SWITCH_UNKNOWN: 400,
  ARTIFACT_INVALID: 400,
  ARTIFACT_UNTRUSTED: 400,
  DEVICE_ARGUMENTS_INVALID: 400,
  DEVICE_METHOD_UNKNOWN: 400,
  COORDINATION_REJECTED: 400,
  QUERY_INVALID: 400,
  STATE_VALUE_INVALID: 400,
  REQUEST_INVALID: 400,
  USAGE: 400,
  OPERATOR_REQUIRED: 403,
  OUT_OF_SCOPE: 403,
  REFUSED_FOR_SAFETY: 403,
  TRIAL_COPY: 403,
  SSO_FAILED: 403,
  ENROLMENT_REFUSED: 403,
  KEY_RESERVED: 403,
  PREFIX_NOT_GRANTED: 403,
  TOPIC_FORBIDDEN: 403,
  QUOTA_EXCEEDED: 429,
  TRACE_LIMIT: 429,
  ACCOUNT_NOT_FOUND: 404,
  DEVICE_UNKNOWN: 404,
  METRIC_UNKNOWN: 404,
  ARTIFACT_UNKNOWN: 404,
  LEASE_NOT_FOUND: 404,
  ROLLOUT_UNKNOWN: 404,
  JOB_UNKNOWN: 404,
  ACCOUNT_EXISTS: 409,
  DEVICE_OFFLINE: 409,
  ARTIFACT_OUTDATED: 409,
  HUB_REFUSED: 409,
  HUB_REVOKED: 409,
  HUB_SITE_EXISTS: 409,
  HUB_UNREACHABLE: 424,
  JOB_RUNNING: 409,
  ROLLOUT_BUSY: 409,
  JOBS_ELSEWHERE: 409,
  MEMBER_CHANGE_REFUSED: 409,
  LEDGER_INVALID: 409,
  TIME_NOT_MASTER: 409,
  TIME_NO_REFERENCE: 409,
  REVISION_COMPACTED: 410,
  RECORD_CHANGED: 412,
  REVISION_IN_FUTURE: 416,
  CONFIG_INVALID: 501,
  DEVICE_CALL_FAILED: 502,
  DEVICE_CALL_LATE: 504,
  COORDINATION_UNAVAILABLE: 503,
  RAFT_PROPOSAL_DROPPED: 503,
  SETTINGS_NOT_LOADED: 503,
  UNREACHABLE: 503,
  COORDINATION_TIMEOUT: 504,
  ARTIFACT_STORE_FULL: 507,
  STATE_FULL: 507,
};

/** Whether a request was at fault, rather than the gateway or what it depends on. */
export const isRefusal = (error: unknown): boolean =>
  error instanceof LatticeError && (STATUSES[error.code] ?? (/_INVALID$/.test(error.code) ? 400 : 500)) < 500;

export type ErrorHandler = (error: Error & { statusCode?: number }, request: unknown, reply: FastifyReply) => unknown;

export function describeError(error: unknown): {
  code: ErrorCode;
  what: string;
  detail: string;
  remedy?: string;
  facts?: ErrorFacts;
} {
  const remedy = error instanceof LatticeError && error.ownRemedy;
  const code = codeOf(error);
  return { code, what: ERROR_CODES[code].what, detail: messageOf(error), ...(remedy && { remedy }), ...factsOf(error) };
}

export const sendError: ErrorHandler = (error, _request, reply) => {
  // Fastify itself rejects a body that is too large or is not JSON.
  const isRefusal = (error.statusCode ?? 500) < 500;
  const described = describeError(isRefusal ? new LatticeError('REQUEST_INVALID', error.message) : error);
  return reply.code(STATUSES[described.code] ?? 500).send(described);
};

/** The error handler of the shadow and fleet routes: it adds the remedy, and uses `statusOf` except for Fastify's own 4xx errors. */
export function sendErrorWith(invalid: ErrorCode, statusOf: (error: unknown) => number): ErrorHandler {
  return (error, _request, reply) => {
    const { statusCode = 500 } = error;
    const code = statusCode < 500 ? invalid : codeOf(error);
    const status = statusCode < 500 ? statusCode : code === 'OPERATOR_REQUIRED' ? 403 : statusOf(error);
    const { what } = ERROR_CODES[code];
    return reply.code(status).send({ ...describeError(error), code, what, remedy: fullRemedyOf(code) });
  };
}

export function notFound(reply: FastifyReply, what: string): FastifyReply {
  return reply.code(404).send({ code: 'NOT_FOUND', what });
}

/** Validates a client's input. Throws REQUEST_INVALID with every fault, unless `invalid` makes another error. */
export function checked<T>(schema: z.ZodType<T>, given: unknown, invalid?: (error: z.ZodError) => LatticeError): T {
  const { data, error } = schema.safeParse(given);
  if (error === undefined) return data as T;
  throw invalid?.(error) ?? new LatticeError('REQUEST_INVALID', z.prettifyError(error), { facts: schemaFacts(error) });
}
