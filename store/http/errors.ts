import type { FastifyReply } from 'fastify';
import { codeOf, type ErrorCode, LatticeError, messageOf } from '../../core/base/errors/index.ts';

/** Status 204 if everything was stored, otherwise an error. */
export interface WriteAnswer {
  status: number;
  message?: string;
  code?: ErrorCode;
}

/** Sends an error as InfluxDB does, in both the body and a header. `code` is a Lattice extension. */
export function sendError(reply: FastifyReply, status: number, message: string, code?: ErrorCode): FastifyReply {
  return reply
    .code(status)
    .header('x-influxdb-error', headerText(message))
    .type('application/json')
    .send(errorBody(message, code));
}

export function errorBody(message: string, code?: ErrorCode): string {
  return `${JSON.stringify({ error: message, code })}\n`;
}

export function statusOf(error: unknown): number {
  const status = (error as { statusCode?: unknown }).statusCode;
  if (typeof status === 'number') return status;
  switch (codeOf(error)) {
    case 'QUERY_SYNTAX':
    case 'QUERY_UNSUPPORTED':
    case 'QUERY_LIMIT':
      return 400;
    case 'OUT_OF_SCOPE':
      return 403;
    case 'STORE_NOT_FOUND':
      return 404;
    case 'STORE_BUSY':
    case 'STORE_MEMBER_AWAY':
    case 'STORE_PARTS_AWAY':
    case 'LOG_CLOSED':
      return 503;
    default:
      return 500;
  }
}

/** The message for the client. Details of unexpected errors stay in the log. */
export function messageFor(error: unknown): string {
  if (error instanceof LatticeError || statusOf(error) < 500) return messageOf(error);
  return 'internal error';
}

const HEADER_LENGTH_MAX = 1_000;

export function headerText(message: string): string {
  return message.replace(/[^\x20-\x7e]/g, ' ').slice(0, HEADER_LENGTH_MAX);
}
