import type { FastifyPluginAsync, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { LatticeError } from '../../core/errors/index.ts';
import {
  ALERT_HISTORY_MAX,
  alertNameSchema,
  alertRuleRequestSchema,
  alertSilenceRequestSchema,
} from '../../core/protocol/index.ts';
import type { AlertService } from '../alerts/index.ts';
import { answerErrors } from './coordination/index.ts';
import { requireOperator } from './require-operator.ts';

export const historyQuerySchema = z.strictObject({
  rule: z.string().optional(),
  device: z.string().max(64).optional(),
  limit: z.coerce.number().int().min(1).max(ALERT_HISTORY_MAX).default(100),
});

/** The routes are listed in core/protocol/alert-rules.ts. `alerts` is undefined without an agreement. */
export function alertRoutes(alerts: AlertService | undefined): FastifyPluginAsync {
  return async (scope) => {
    answerErrors(scope);
    scope.addHook('onRequest', async (request) => {
      if (request.method !== 'GET' && request.method !== 'HEAD') requireOperator(request);
    });
    const service = (): AlertService => {
      if (alerts !== undefined) return alerts;
      throw new LatticeError('CONFIG_INVALID', 'Alerts need `agreement` in the gateway configuration.');
    };
    const user = ({ identity }: FastifyRequest): string => identity?.username ?? '';
    const name = ({ params }: FastifyRequest): string => valid(z.object({ name: alertNameSchema }), params).name;

    scope.get('', () => service().view());
    scope.get('/rules', () => service().rules());
    scope.get('/history', ({ query }) => service().history(valid(historyQuerySchema, query)));
    scope.post('/rules', (request) => service().add(valid(alertRuleRequestSchema, request.body), user(request)));
    scope.delete('/rules/:name', async (request) => {
      await service().remove(name(request), user(request));
      return {};
    });
    scope.post('/rules/:name/silence', (request) =>
      service().silence(name(request), valid(alertSilenceRequestSchema, request.body), user(request)),
    );
    scope.delete('/rules/:name/silence', (request) => service().unsilence(name(request), user(request)));
    scope.post('/rules/:name/test', (request) => service().test(name(request), user(request)));
  };
}

function valid<T>(schema: z.ZodType<T>, given: unknown): T {
  const { data, error } = schema.safeParse(given);
  if (error === undefined) return data as T;
  const faults = error.issues.map(
    ({ path, message }) => `${path.findLast((key) => typeof key === 'string') ?? 'request'}: ${message}`,
  );
  throw new LatticeError('ALERT_RULE_INVALID', `${faults.join('; ')}.`);
}
