import type { FastifyInstance, FastifyRequest } from 'fastify';
import type { Identity } from '../../core/auth/index.ts';
import { type InputRule, ruleOptions } from '../../core/inputs/index.ts';
import { INPUTS } from '../../core/operations/inputs.ts';
import type { SiteInputs } from '../admin/index.ts';
import { type AuditParts, auditedRequest } from './audit.ts';
import { router } from './router.ts';

export function inputRoutes(app: FastifyInstance, inputs: SiteInputs, parts: AuditParts): void {
  const route = router(app);
  const userOf = ({ identity }: FastifyRequest): Identity => identity as Identity;
  const auditOf =
    (request: FastifyRequest) =>
    <T>(rule: InputRule, change: () => Promise<T>): Promise<T> =>
      auditedRequest(parts, request, { topic: rule.topic, format: rule.format, options: ruleOptions(rule) }, change);
  route(INPUTS.list, (_, request) => inputs.list(userOf(request)));
  route(INPUTS.add, ({ body }, request) => inputs.add(userOf(request), body, auditOf(request)));
  route(INPUTS.remove, ({ body }, request) => inputs.remove(userOf(request), body.topic, auditOf(request)));
}
