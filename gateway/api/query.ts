import type { FastifyPluginAsync } from 'fastify';
import { z } from 'zod';
import type { Answer } from '../analytics/queries/index.ts';
import { answerErrors, checked } from './coordination/index.ts';

export type QueryAnswerer = (text: string) => Answer;

export const querySchema = z.object({ q: z.string() });

/** GET ?q= answers a question about the whole fleet, from what this gateway knows. */
export function queryRoutes(answer: QueryAnswerer): FastifyPluginAsync {
  return async (scope) => {
    answerErrors(scope);
    scope.get('', (request) => answer(checked(querySchema, request.query).q));
  };
}
