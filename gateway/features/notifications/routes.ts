import type { FastifyInstance } from 'fastify';
import type { z } from 'zod';
import { LatticeError, schemaFacts } from '../../../core/base/errors/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import { alertContactSchema } from '../../../core/protocol/alerts/alert-rules.ts';
import { servicesViewSchema } from '../../../core/protocol/alerts/contact-services.ts';
import { router } from '../../api/router.ts';
import { refuseMasked, writeBack } from '../../api/write-back.ts';
import { hasLogin } from './contacts/contact-services.ts';
import type { Notifications } from './notifications.ts';

export function contactRoutes(app: FastifyInstance, service: Notifications): void {
  const route = router(app, { invalid });
  const contact = writeBack({
    view: alertContactSchema,
    stored: ({ name }, { identity }) => service.contacts.list(identity).find((each) => each.name === name),
    bodyOf(body, { label, staff, isMine }, stored) {
      if (!(body['destination'] ?? body['address']) && (!stored || stored.label !== label))
        refuseMasked('destination', 'Add `destination` or `address`.');
      // Without its user, a staff contact would get the alerts of all devices.
      return { user: isMine ? undefined : staff, ...body };
    },
  });
  const services = writeBack({
    view: servicesViewSchema,
    stored: (_, { identity }) => service.setup.services(identity!),
    bodyOf(body, { ntfy, hasNtfyLogin, hasMail, hasPushover }, stored) {
      const isKept = ntfy === stored?.ntfy;
      if (hasNtfyLogin && !hasLogin(ntfy) && !(isKept && stored?.hasNtfyLogin)) refuseMasked('ntfy');
      if (hasMail && !stored?.hasMail && !('mail' in body)) refuseMasked('mail');
      if (hasPushover && !stored?.hasPushover && !('pushover' in body)) refuseMasked('pushover');
      return { ...body, ntfy: isKept ? undefined : ntfy };
    },
  });
  route(
    ALERTS.addContact,
    ({ body, query }, { identity }) => service.setup.add(body, identity!, query.revision),
    contact,
  );
  route(ALERTS.setOwnContact, ({ body }, { identity }) => service.setup.setOwn(body.address, identity!));
  route(ALERTS.testContact, ({ body }, { identity }) => service.setup.test(body, identity!));
  route(ALERTS.services, (_, { identity }) => service.setup.services(identity!));
  route(ALERTS.setServices, ({ body, query, user }) => service.setup.setServices(body, user, query.revision), services);
  route(ALERTS.removeContact, ({ params, query, user }) => service.contacts.remove(params.name, user, query.revision));
}

export function invalid(error: z.ZodError): LatticeError {
  const fields = error.issues.map(({ path }) => path.findLast((key) => typeof key === 'string') ?? 'request');
  const faults = error.issues.map(({ message }, at) => `${fields[at]}: ${message}`);
  const facts = { ...schemaFacts(error), fields: fields.slice(0, 1) };
  return new LatticeError('ALERT_RULE_INVALID', `${faults.join('; ')}.`, { facts });
}
