import type { FastifyReply, FastifyRequest } from 'fastify';
import { sendError } from './errors.ts';
import type { WriteAnswer } from './write.ts';

export const BUSY = {
  status: 503,
  message: 'too much request data in flight',
  code: 'STORE_BUSY',
} as const satisfies WriteAnswer;

export class BodyBudget {
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Reserves memory for a body. Returns a release function to call once, or undefined if over budget; a lone body always fits. */
  reserve(bytes: number): (() => void) | undefined {
    if (this.#bytes > 0 && this.#bytes + bytes > this.#bytesMax) return undefined;
    this.#bytes += bytes;
    return () => {
      this.#bytes -= bytes;
    };
  }

  /** A Fastify hook that reserves memory for the body until the request ends, or responds 503. */
  hook(bodyBytesMax: number) {
    return async ({ headers }: FastifyRequest, reply: FastifyReply): Promise<FastifyReply | undefined> => {
      const bytes = headers['transfer-encoding'] === undefined ? Number(headers['content-length'] ?? 0) : bodyBytesMax;
      // Reserves nothing for an oversized body, which Fastify rejects without reading it.
      if (bytes > bodyBytesMax) return undefined;
      const release = this.reserve(bytes);
      if (release === undefined) return sendError(reply, BUSY.status, BUSY.message, BUSY.code);
      reply.raw.once('close', release);
      return undefined;
    };
  }
}
