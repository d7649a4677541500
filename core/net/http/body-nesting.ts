import type { FastifyInstance } from 'fastify';
import { fullRemedyOf } from '../../base/errors/codes.ts';
import { ERROR_CODES, type ErrorCode, isNestedDeeper, NESTING_MAX } from '../../base/errors/index.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** The route's own code for a body that is nested too deeply. Default: NESTING_TOO_DEEP. */
    nestingCode?: ErrorCode;
  }
}

/** Responds with 400 to a parsed body that is nested too deeply, before any schema walks it. */
export function limitBodyNesting(app: FastifyInstance): void {
  app.addHook('preValidation', async ({ body, routeOptions }, reply) => {
    if (!isNestedDeeper(body)) return undefined;
    const code = routeOptions.config.nestingCode ?? 'NESTING_TOO_DEEP';
    const detail = `The request body is nested more than ${NESTING_MAX} levels deep.`;
    return reply.code(400).send({ code, what: ERROR_CODES[code].what, remedy: fullRemedyOf(code), detail });
  });
}
