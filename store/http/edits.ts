import type { FastifyInstance } from 'fastify';
import type { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { ERASE_PATH, eraseRequestSchema, MOVE_PATH, moveStepRequestSchema } from '../../core/history/index.ts';
import { authenticate, mayDo } from './auth.ts';
import type { StoreAppDeps } from './deps.ts';
import { sendError } from './errors.ts';
import { parametersOf } from './parameters.ts';

/** POST /store/erase and /store/move: one step of a deletion, or of a rename or merge, on this store's own data. */
export function editRoutes(app: FastifyInstance, { engine, authenticator, shared, auditDeletion }: StoreAppDeps): void {
  const route = <T extends { database: string }>(
    path: string,
    schema: z.ZodType<T>,
    step: (asked: T) => Promise<object>,
  ) =>
    app.post(path, async (request, reply) => {
      const identity = await authenticate(authenticator, request, reply, parametersOf(request));
      if (identity === undefined) return reply;
      if (!mayDo(identity, 'write')) return sendError(reply, 403, `"${identity.username}" may not write`);
      const asked = tryParseJson(String(request.body), schema);
      if (asked === undefined) return sendError(reply, 400, `invalid ${path.split('/').at(-1)} request`);
      await auditDeletion?.(identity, `${path} ${request.body}`, asked.database);
      return step(asked);
    });
  route(ERASE_PATH, eraseRequestSchema, async (asked) => ({
    nextMs: asked.device === undefined ? undefined : await engine.erase(asked),
    hasHints: (shared?.group.down.length ?? 0) > 0,
  }));
  route(MOVE_PATH, moveStepRequestSchema, (asked) => engine.move(asked));
}
