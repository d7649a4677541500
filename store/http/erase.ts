import type { FastifyInstance } from 'fastify';
import { tryParseJson } from '../../core/bytes/index.ts';
import { ERASE_PATH, eraseRequestSchema } from '../../core/history/index.ts';
import { authenticate, mayDo } from './auth.ts';
import type { StoreAppDeps } from './deps.ts';
import { sendError } from './errors.ts';
import { parametersOf } from './parameters.ts';

/** POST /store/erase: one step of `lattice data delete`, on this store's own data. */
export function eraseRoute(app: FastifyInstance, { engine, authenticator, shared }: StoreAppDeps): void {
  app.post(ERASE_PATH, async (request, reply) => {
    const identity = await authenticate(authenticator, request, reply, parametersOf(request));
    if (identity === undefined) return reply;
    if (!mayDo(identity, 'write')) return sendError(reply, 403, `"${identity.username}" may not write`);
    const asked = tryParseJson(String(request.body), eraseRequestSchema);
    if (asked === undefined) return sendError(reply, 400, 'invalid erase request');
    const nextMs = asked.device === undefined ? undefined : await engine.erase(asked);
    return { nextMs, hasHints: (shared?.group.down.length ?? 0) > 0 };
  });
}
