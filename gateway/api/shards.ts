import type { FastifyPluginAsync } from 'fastify';
import { z } from 'zod';
import { LatticeError } from '../../core/errors/index.ts';
import { SHARD_WEIGHT_MAX, type ShardsView } from '../../core/protocol/index.ts';
import { answerErrors, checked } from './coordination/index.ts';
import { requireOperator } from './require-operator.ts';

/** What the routes need of a gateway's shards. */
export interface ShardsApi {
  view(): ShardsView;
  /** Asks the leader to give a gateway that weight. Rejects as the group of the site does. */
  setWeight(gateway: string, weight: number): Promise<void>;
}

export const weightSchema = z.strictObject({ weight: z.number().min(0).max(SHARD_WEIGHT_MAX) });

/** GET tells which gateway has which shard; POST weights/:gateway (operators alone) sets how much of the whole one takes. */
export function shardsRoutes(shards: ShardsApi | undefined): FastifyPluginAsync {
  return async (scope) => {
    answerErrors(scope);
    if (shards === undefined) {
      const none = { code: 'NOT_FOUND', what: 'This gateway uses static shard assignment.' };
      scope.get('', (_request, reply) => reply.code(404).send(none));
      return;
    }
    scope.get('', () => shards.view());
    scope.post<{ Params: { gateway: string } }>('/weights/:gateway', async (request) => {
      requireOperator(request);
      const { gateway } = request.params;
      const { weight } = checked(weightSchema, request.body);
      if (!shards.view().members.includes(gateway)) {
        throw new LatticeError('COORDINATION_REJECTED', `${gateway} is not one of the gateways that share the shards.`);
      }
      await shards.setWeight(gateway, weight);
      return { gateway, weight };
    });
  };
}
