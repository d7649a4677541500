import type { FastifyInstance } from 'fastify';
import type { z } from 'zod';
import { LatticeError } from '../../../core/errors/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import { router } from '../../api/router.ts';
import type { Notifications } from './notifications.ts';

export function contactRoutes(app: FastifyInstance, notifications: Notifications | undefined): void {
  const route = router(app, { invalid });
  const service = (): Notifications => {
    if (notifications !== undefined) return notifications;
    throw new LatticeError('CONFIG_INVALID', 'Alerts need `agreement` in the gateway configuration.');
  };
  route(ALERTS.addContact, ({ body }, { identity }) => service().setup.add(body, identity!));
  route(ALERTS.setOwnContact, ({ body }, { identity }) => service().setup.setOwn(body.address, identity!));
  route(ALERTS.testContact, ({ body }, { identity }) => service().setup.test(body, identity!));
  route(ALERTS.services, (_, { identity }) => service().setup.services(identity!));
  route(ALERTS.setServices, ({ body, user }) => service().setup.setServices(body, user));
  route(ALERTS.removeContact, ({ params, user }) => service().contacts.remove(params.name, user));
}

export function invalid({ issues }: z.ZodError): LatticeError {
  const faults = issues.map(
    ({ path, message }) => `${path.findLast((key) => typeof key === 'string') ?? 'request'}: ${message}`,
  );
  return new LatticeError('ALERT_RULE_INVALID', `${faults.join('; ')}.`);
}
