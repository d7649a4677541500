import type { FastifyInstance } from 'fastify';
import { tryParseJson } from '../../core/bytes/index.ts';
import { encodeFrame, SCAN_PATH, scanRequestSchema } from '../../core/store-client/index.ts';
import { nextTurn } from '../../core/structures/index.ts';
import { scan } from '../scan/index.ts';
import { authenticate } from './auth.ts';
import type { StoreAppDeps } from './deps.ts';
import { sendError } from './errors.ts';
import { parametersOf } from './parameters.ts';

/**
 * POST /store/scan: returns a page of one device's numeric readings, or 204 if the client must use /query instead. Users who are restricted
 * to some devices (a scope) are refused.
 */
export function scanRoute(app: FastifyInstance, deps: StoreAppDeps): void {
  app.post(SCAN_PATH, { bodyLimit: 16 * 1024 }, async (request, reply) => {
    if ((await authenticate(deps.authenticator, request, reply, parametersOf(request))) === undefined) return reply;
    const asked = tryParseJson(String(request.body), scanRequestSchema);
    if (asked === undefined) return sendError(reply, 400, 'invalid scan request');
    await deps.deferral?.flush();
    // Scan one page per iteration of the event loop, so that a burst of scan requests does not delay writes.
    await nextTurn();
    const page = deps.shared && !asked.isOwn ? await deps.shared.group.scan(asked) : scan(deps.engine, asked);
    if (page === undefined) return reply.code(204).send();
    const { columns, ...header } = page;
    return reply.type('application/octet-stream').send(encodeFrame(header, columns));
  });
}
