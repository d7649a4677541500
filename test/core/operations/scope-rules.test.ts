import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { FastifyInstance, RouteOptions } from 'fastify';
import { expect, it, onTestFinished } from 'vitest';
import { startTestConsole } from '../../dashboards/support/fleet.ts';
import { startBroker, startGateway } from '../../dashboards/support/mesh.ts';
import { GATEWAY_OPERATIONS } from '../../docs/reference/gateway-routes.ts';
import { APIS } from '../../docs/reference/routes.ts';
import { SITE_WIDE } from '../../support/site-wide-routes.ts';

it('has a scope rule for each operation that a reader or staff may call', () => {
  const callable = GATEWAY_OPERATIONS.filter(({ access, staff }) => staff || ['reader', 'device'].includes(access));
  expect(callable.flatMap(({ name, scope }) => (scope ? [] : name)).sort()).toEqual(SITE_WIDE.gateway.toSorted());
});

it('lets staff switch, acknowledge, silence, write notes and set up their own contact, and nothing else', () => {
  expect(
    Object.fromEntries(GATEWAY_OPERATIONS.filter(({ staff }) => staff).map(({ name, audit }) => [name, audit])),
  ).toStrictEqual({
    'POST /alerts/rules/:name/ack': 'alert.ack',
    'POST /alerts/rules/:name/silence': 'alert.silence',
    'DELETE /alerts/rules/:name/silence': 'alert.unsilence',
    'POST /devices/:site/:device/switch': 'device.switch',
    'POST /notes': 'note.add',
    'DELETE /notes/:id': 'note.remove',
    'POST /alerts/own-contact': 'alert.contact.add',
    'POST /alerts/contact-test': 'alert.contact.test',
    'GET /alerts/services': undefined,
  });
});

it('has a scope rule for each console route that needs a login', async () => {
  const [broker, gateway] = await Promise.all([startBroker('b1'), startGateway('g1')]);
  onTestFinished(async () => void (await Promise.all([broker.kill(), gateway.stop()])));
  const routes: RouteOptions[] = [];
  const collect = (message: unknown) =>
    (message as { fastify: FastifyInstance }).fastify.addHook('onRoute', (route) => void routes.push(route));
  subscribe('fastify.initialization', collect);
  onTestFinished(() => void unsubscribe('fastify.initialization', collect));
  await (await startTestConsole({ brokers: [broker], storeUrl: gateway.http })).stop();
  const unruled = routes
    .flatMap(({ method, url, config }) => (config?.scope || method === 'HEAD' ? [] : `${method} ${url}`))
    .filter((name) => APIS.console.routes[name]?.access !== 'public' || SITE_WIDE.console.includes(name));
  expect(unruled.sort()).toEqual(SITE_WIDE.console);
});
