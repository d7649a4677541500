import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Quota } from '../../core/base/structures/index.ts';
import type { WriteAnswer } from './errors.ts';
import { sendError } from './errors.ts';

export const BUSY = {
  status: 503,
  message: 'too much request data in flight',
  code: 'STORE_BUSY',
} as const satisfies WriteAnswer;

export class BodyBudget {
  readonly #quota: Quota;

  constructor(quota: Quota) {
    this.#quota = quota;
  }

  /** Reserves memory for a body. Returns a release function to call once, or undefined if over budget; a lone body always fits. */
  reserve(account: string, bytes: number): (() => void) | undefined {
    if (this.#quota.used === 0) this.#quota.add(account, bytes);
    else if (!this.#quota.take(account, bytes)) return undefined;
    return () => this.#quota.add(account, -bytes);
  }

  /** A Fastify hook that reserves memory for the body until the request ends, or responds 503. */
  hook(bodyBytesMax: number, accountOf = (request: FastifyRequest): string => request.ip) {
    return async (request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply | undefined> => {
      const { headers } = request;
      const bytes = headers['transfer-encoding'] === undefined ? Number(headers['content-length'] ?? 0) : bodyBytesMax;
      // Reserves nothing for an oversized body, which Fastify rejects without reading it, or for a client that has left.
      if (bytes > bodyBytesMax || reply.raw.destroyed) return undefined;
      const release = this.reserve(accountOf(request), bytes);
      if (release === undefined) return sendError(reply, BUSY.status, BUSY.message, BUSY.code);
      reply.raw.once('close', release);
      return undefined;
    };
  }
}
