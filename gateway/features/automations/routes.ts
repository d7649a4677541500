import type { FastifyInstance } from 'fastify';
import type { z } from 'zod';
import { LatticeError, schemaFacts } from '../../../core/errors/index.ts';
import { AUTOMATIONS } from '../../../core/operations/automations.ts';
import type { Clock } from '../../../core/time/index.ts';
import { adminAccess } from '../../api/admin-access.ts';
import { router } from '../../api/router.ts';
import type { GatewayConfig } from '../../config.ts';
import { openSource } from '../../history/index.ts';
import type { AutomationService } from './index.ts';
import { scopedView } from './views.ts';
import { automationWriteBack } from './write-back.ts';

export function automationRoutes(
  app: FastifyInstance,
  { config, clock }: { config: GatewayConfig; clock: Clock },
  automations: AutomationService | undefined,
): void {
  const { required, assertAdmin } = adminAccess(config);
  const route = router(app, { assertAdmin, invalid });
  const service = (site = config.site): AutomationService => {
    if (site === config.site) return required(automations, 'agreement');
    throw new LatticeError('USAGE', `This gateway switches the devices of the site ${config.site}.`);
  };
  route(AUTOMATIONS.view, () => service().view());
  route(AUTOMATIONS.history, ({ query }) => service().history(query));
  route(AUTOMATIONS.add, ({ body, user }) => service().add(body, user), automationWriteBack(service));
  route(AUTOMATIONS.switches, () => service().switches());
  route(AUTOMATIONS.preview, async ({ body, user }, _request, reply) => {
    const { source, readers } = openSource({ ...config, clock });
    try {
      return await service().preview(body, user, { source, isCancelled: () => reply.raw.destroyed });
    } finally {
      for (const reader of readers) reader.close();
    }
  });
  route(AUTOMATIONS.remove, ({ params, user }) => service().remove(params.name, user));
  route(AUTOMATIONS.pause, ({ params, user }) => service().setPaused(params.name, true, user));
  route(AUTOMATIONS.resume, ({ params, user }) => service().setPaused(params.name, false, user));
  route(AUTOMATIONS.test, ({ params, body }) => service().test(params.name, body.values, body.run));
  route(AUTOMATIONS.outputs, ({ params, sees }) =>
    service(params.site)
      .outputs(params.device)
      .map((view) => (sees ? scopedView(view) : view)),
  );
  route(AUTOMATIONS.switch, async ({ params, body, user, sees }) => {
    const view = await service(params.site).switch(params.device, body, user);
    return sees ? scopedView(view) : view;
  });
}

function invalid(error: z.ZodError): LatticeError {
  const faults = error.issues.map(({ path, message }) => `${String(path[0] ?? 'request')}: ${message}`);
  return new LatticeError('AUTOMATION_INVALID', `${faults.join('; ')}.`, { facts: schemaFacts(error) });
}
