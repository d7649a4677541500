import type { FastifyPluginAsync } from 'fastify';
import { z } from 'zod';
import { createInputs, explainMessage, type InputsConfig } from '../../core/inputs/index.ts';
import type { DecodeOptions } from '../../core/protocol/index.ts';
import type { Clock } from '../../core/time/index.ts';
import { answerErrors, checked } from './coordination/index.ts';

export const decodeRequestSchema = z.strictObject({
  topic: z.string().regex(/^[^+#]+$/, 'must be a topic without wildcards'),
  payloadBase64: z.base64(),
});

/** `lattice decode` over HTTP. It changes nothing, so readers may use it. */
export function decodeRoutes(inputsConfig: InputsConfig, options: DecodeOptions, clock: Clock): FastifyPluginAsync {
  return async (scope) => {
    answerErrors(scope);
    scope.post('/decode', async ({ body }) => {
      const { topic, payloadBase64 } = checked(decodeRequestSchema, body);
      const payload = Buffer.from(payloadBase64, 'base64');
      const message = { topic, payload, account: '', receivedMs: Math.round(clock.wallMs()) };
      // Decoders of its own, since they remember what messages declare.
      return explainMessage(message, { ...options, inputsConfig, inputs: createInputs(inputsConfig) });
    });
  };
}
