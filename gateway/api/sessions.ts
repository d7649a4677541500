import type { FastifyInstance } from 'fastify';
import { codeOf, ERROR_CODES, messageOf } from '../../core/base/errors/index.ts';

/** The response header with the version of the replicated state from which the response was built. */
export const VERSION_HEADER = 'lattice-version';
/** The request header with the oldest version of the replicated state that the client accepts. */
export const AFTER_HEADER = 'lattice-after';

const REACH_TIMEOUT_MS = 2_000;

export interface SessionState {
  version(): string;
  /** Waits until the local state has caught up with `version`. Rejects with STATE_BEHIND or STATE_VALUE_INVALID. */
  reach(version: string, timeoutMs: number): Promise<void>;
}

/**
 * Gives clients read-your-writes and monotonic reads across gateways. A gateway that is behind the version that a client sends back
 * waits to catch up, or else responds with 503 STATE_BEHIND.
 */
export function keepSessions(app: FastifyInstance, state: SessionState): void {
  app.addHook('preHandler', async (request, reply) => {
    const after = request.headers[AFTER_HEADER];
    if (typeof after !== 'string') return;
    try {
      await state.reach(after, REACH_TIMEOUT_MS);
    } catch (error) {
      const code = codeOf(error);
      const status = code === 'STATE_BEHIND' ? 503 : 400;
      await reply.code(status).send({ code, what: messageOf(error), remedy: ERROR_CODES[code].remedy });
    }
  });
  app.addHook('onSend', async (request, reply) => {
    // Sends the version header only to authenticated clients, since it reveals the gateways' names.
    if (request.identity !== undefined) reply.header(VERSION_HEADER, state.version());
  });
}
