import type { FastifyReply, FastifyRequest } from 'fastify';
import { sendError } from './errors.ts';
import type { WriteAnswer } from './write.ts';

export const BUSY = {
  status: 503,
  message: 'too much request data in flight',
  code: 'STORE_BUSY',
} as const satisfies WriteAnswer;

/** What the bodies of all connections together may take while they come in. */
export class BodyRoom {
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Undefined when there is no room; one body always has it. Returns what gives it back, to be called once. */
  reserve(bytes: number): (() => void) | undefined {
    if (this.#bytes > 0 && this.#bytes + bytes > this.#bytesMax) return undefined;
    this.#bytes += bytes;
    return () => {
      this.#bytes -= bytes;
    };
  }

  /** A hook of the HTTP server, before a body of up to `bodyBytesMax` is read: holds room for it until the request is over, or answers 503. */
  hook(bodyBytesMax: number) {
    return async ({ headers }: FastifyRequest, reply: FastifyReply): Promise<FastifyReply | undefined> => {
      const bytes = headers['transfer-encoding'] === undefined ? Number(headers['content-length'] ?? 0) : bodyBytesMax;
      // The server refuses it unread.
      if (bytes > bodyBytesMax) return undefined;
      const giveBack = this.reserve(bytes);
      if (giveBack === undefined) return sendError(reply, BUSY.status, BUSY.message, BUSY.code);
      reply.raw.once('close', giveBack);
      return undefined;
    };
  }
}
