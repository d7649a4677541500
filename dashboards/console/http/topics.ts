import type { FastifyPluginAsync } from 'fastify';
import { z } from 'zod';
import { aclFilterSchema } from '../../../core/auth/index.ts';
import type { TopicWatches } from '../feed/topic-watches.ts';
import { checked } from './checked.ts';
import type { User } from './login.ts';

export const topicsQuery = z.object({
  filter: aclFilterSchema.default('#').describe('An MQTT topic filter.'),
  topic: z.string().optional().describe("Also return this topic's latest payload."),
});

export function topicRoutes(watches: Pick<TopicWatches, 'view'>): FastifyPluginAsync {
  return async (scope) => {
    scope.get('/api/topics', async ({ user, query }) => {
      const { filter, topic } = checked(topicsQuery, query);
      return watches.view(user as User, filter, topic);
    });
  };
}
