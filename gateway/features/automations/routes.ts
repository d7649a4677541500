import type { FastifyInstance } from 'fastify';
import type { z } from 'zod';
import { LatticeError, schemaFacts } from '../../../core/base/errors/index.ts';
import type { Output } from '../../../core/clients/gateway-client/index.ts';
import { AUTOMATIONS } from '../../../core/operations/automations.ts';
import { amountOf } from '../../../core/protocol/amounts.ts';
import { adminAccess } from '../../api/admin-access.ts';
import { router } from '../../api/router.ts';
import { openSource } from '../../history/index.ts';
import { type Needs, TypedLimits } from '../../wiring/index.ts';
import { withoutPayloads } from './actions.ts';
import type { AutomationService } from './index.ts';
import { scopedView } from './views.ts';
import { automationWriteBack } from './write-back.ts';

export function automationRoutes(
  app: FastifyInstance,
  parts: Needs<'devices' | 'settings'>,
  automations: AutomationService,
): void {
  const { config, clock } = parts;
  const { assertAdmin } = adminAccess(config);
  const route = router(app, { assertAdmin, invalid });
  const service = (site = config.site): AutomationService => {
    if (site === config.site) return automations;
    throw new LatticeError('USAGE', `This gateway switches the devices of the site ${config.site}.`);
  };
  const stored = async (body: Output<typeof AUTOMATIONS.add, 'body'>, user: string) =>
    (await TypedLimits.of(parts, { ...body, user })).rule(body, (await service().stored(body.name))?.view);
  route(AUTOMATIONS.view, ({ user }, { identity }) => {
    const view = service().view();
    const shown = view.automations.map((each) => TypedLimits.shown(parts, each, user));
    return { ...view, automations: identity?.role === 'operator' ? shown : shown.map(withoutPayloads) };
  });
  route(AUTOMATIONS.history, ({ query }) => service().history(query));
  route(
    AUTOMATIONS.add,
    async ({ body, query, user }) =>
      TypedLimits.shown(parts, await service().add(await stored(body, user), user, query.revision), user),
    automationWriteBack(service),
  );
  route(AUTOMATIONS.switches, () => service().switches());
  route(AUTOMATIONS.preview, async ({ body, user }, _request, reply) => {
    const { source, readers } = openSource({ ...config, clock });
    try {
      const store = { source, isCancelled: () => reply.raw.destroyed };
      return await service().preview(await stored(body, user), user, store);
    } finally {
      for (const reader of readers) reader.close();
    }
  });
  route(AUTOMATIONS.remove, ({ params, query, user }) => service().remove(params.name, user, query.revision));
  route(AUTOMATIONS.pause, ({ params, user }) => service().setPaused(params.name, true, user));
  route(AUTOMATIONS.resume, ({ params, user }) => service().setPaused(params.name, false, user));
  route(AUTOMATIONS.test, async ({ params, body }) => {
    const limits = new TypedLimits(parts, { ...(await service().stored(params.name))?.view, storedUnits: true });
    const values = body.values.map(([name, text]): [string, string] => {
      const [metric = '', device] = name.split('@');
      const role = { subject: { metric, ...(device && { device }) }, weight: 1 };
      return [name, amountOf(text)?.symbol ? String(limits.amount(text, role)) : text];
    });
    return service().test(params.name, values, body.run);
  });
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
