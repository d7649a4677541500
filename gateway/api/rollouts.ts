import type { FastifyPluginAsync } from 'fastify';
import { z } from 'zod';
import { artifactNameSchema, artifactVersionSchema } from '../../core/device/artifacts/index.ts';
import type { Rollouts } from '../devices/rollouts/index.ts';
import { answerErrors, checked } from './coordination/index.ts';
import { requireOperator } from './require-operator.ts';

/** `site/device`; in a pattern a few * stand for any characters. */
const deviceSchema = z.string().regex(/^[\w.-]{1,64}\/[\w.-]{1,64}$/, 'SITE/DEVICE');
const patternSchema = z
  .string()
  .max(129)
  .regex(/^[\w.*-]+\/[\w.*-]+$/, 'SITE/DEVICE')
  .refine((pattern) => pattern.split('*').length <= 5, 'must contain at most 4 wildcards (*)');

export const requestSchema = z.strictObject({
  name: artifactNameSchema,
  version: artifactVersionSchema.exactOptional(),
  devices: z.array(patternSchema).min(1).max(1_000),
  first: z.array(deviceSchema).max(1_000).default([]),
  waves: z
    .array(z.strictObject({ share: z.number().gt(0).max(1).exactOptional(), count: z.int().min(1).exactOptional() }))
    .max(20),
  failingMax: z.number().min(0).max(1),
  patienceMs: z.int().min(1_000).max(604_800_000),
});

/** Roll-outs: GET them; operators POST one, and POST :id/halt and :id/resume. */
export function rolloutRoutes(rollouts: Rollouts): FastifyPluginAsync {
  return async (scope) => {
    answerErrors(scope);
    scope.get('', () => rollouts.list());
    scope.post('', async (request) => {
      requireOperator(request);
      return rollouts.begin(checked(requestSchema, request.body), request.identity?.username ?? '');
    });
    scope.post<{ Params: { id: string } }>('/:id/halt', async (request) => {
      requireOperator(request);
      return rollouts.halt(request.params.id, request.identity?.username ?? '');
    });
    scope.post<{ Params: { id: string } }>('/:id/resume', async (request) => {
      requireOperator(request);
      return rollouts.resume(request.params.id);
    });
  };
}
