import type { FastifyPluginAsync } from 'fastify';
import { z } from 'zod';
import type { DeliveryGap } from '../../core/protocol/index.ts';
import { answerErrors, checked } from './coordination/index.ts';
import { requireOperator } from './require-operator.ts';

export interface GapsApi {
  gaps(): Promise<DeliveryGap[]>;
  /** Resolves with the ids of the gaps that were open. */
  acknowledgeGaps(ids: readonly string[] | 'all'): Promise<string[]>;
}

export const gapChoiceSchema = z.strictObject({
  ids: z.union([z.array(z.string()).min(1).max(1_000), z.literal('all')]),
});

/** GET lists the losses that this gateway knows of; POST acknowledge accepts them (operators only). */
export function gapRoutes(api: GapsApi): FastifyPluginAsync {
  return async (scope) => {
    answerErrors(scope);
    scope.get('', async () => ({ gaps: await api.gaps() }));
    scope.post('/acknowledge', async (request) => {
      requireOperator(request);
      return { acknowledged: await api.acknowledgeGaps(checked(gapChoiceSchema, request.body).ids) };
    });
  };
}
