import type { FastifyInstance } from 'fastify';
import { createInputs, type DeclarationStore, explainMessage, type InputsConfig } from '../../core/inputs/index.ts';
import { DEVICES } from '../../core/operations/devices.ts';
import type { DecodeOptions } from '../../core/protocol/index.ts';
import type { Clock } from '../../core/time/index.ts';
import { router } from './router.ts';

export function decodeRoutes(
  app: FastifyInstance,
  currentConfig: () => InputsConfig,
  options: DecodeOptions,
  clock: Clock,
  declarations?: DeclarationStore,
): void {
  router(app)(DEVICES.decode, ({ body: { topic, payloadBase64 } }) => {
    const inputsConfig = currentConfig();
    const payload = Buffer.from(payloadBase64, 'base64');
    const message = { topic, payload, account: '', receivedMs: Math.round(clock.wallMs()), isTrial: true };
    return explainMessage(message, { ...options, inputsConfig, inputs: createInputs(inputsConfig, declarations) });
  });
}
