import type { FastifyPluginAsync } from 'fastify';
import { z } from 'zod';
import { MEASUREMENTS, sourceOfTopic } from '../../core/protocol/index.ts';
import { recordPoint, recordText } from '../pipeline/buffer/index.ts';
import type { Choice, ReplayResult, StoredDeadLetter } from '../pipeline/dead-letters/index.ts';
import { answerErrors, checked } from './coordination/index.ts';
import { requireOperator } from './require-operator.ts';

/** What the routes need of a gateway's dead letters. */
export interface DeadLettersApi {
  letters: { list(fromId: number, most: number): Promise<StoredDeadLetter[]>; size: number };
  replayLetters(choice: Choice): Promise<ReplayResult>;
  discardLetters(choice: Choice): Promise<number>;
}

const PAGE = 100;
const PAGE_MAX = 1_000;

export const pageSchema = z.object({
  from: z.coerce.number().int().min(0).default(0),
  limit: z.coerce.number().int().min(1).max(PAGE_MAX).default(PAGE),
});
export const choiceSchema = z.strictObject({
  ids: z.union([z.array(z.int().min(0)).min(1).max(PAGE_MAX), z.literal('all')]),
});

/** GET lists what stores refused, the oldest first; POST replay writes it again, POST discard lets it go (operators alone). */
export function deadLetterRoutes(dead: DeadLettersApi): FastifyPluginAsync {
  return async (scope) => {
    answerErrors(scope);
    scope.get('', async (request) => {
      const { from, limit } = checked(pageSchema, request.query);
      const letters = await dead.letters.list(from, limit);
      return { total: dead.letters.size, letters: letters.map(shown) };
    });
    scope.post('/replay', (request) => {
      requireOperator(request);
      return dead.replayLetters(checked(choiceSchema, request.body).ids);
    });
    scope.post('/discard', async (request) => {
      requireOperator(request);
      return { discarded: await dead.discardLetters(checked(choiceSchema, request.body).ids) };
    });
  };
}

function shown(letter: StoredDeadLetter) {
  const { id, atMs, reason } = letter;
  if ('message' in letter) {
    const { code, topic, payloadBase64, payloadBytes } = letter.message;
    return {
      ...{ id, atMs, store: '', reason, measurement: MEASUREMENTS.reading, tags: sourceOfTopic(topic) },
      ...{ record: Buffer.from(payloadBase64, 'base64').toString(), code, topic, payloadBase64, payloadBytes },
    };
  }
  const { store, record } = letter;
  const { measurement, tags } = recordPoint(record);
  const payload: unknown = JSON.parse(recordText(record));
  return { id, atMs, store, reason, measurement, tags, record: payload };
}
