import Fastify from 'fastify';
import { expect, it, onTestFinished } from 'vitest';
import { scopeSchema } from '../../../../core/auth/index.ts';
import { StateReceiver } from '../../../../gateway/features/hub/state.ts';
import { sites } from '../../../../gateway/features/sites/feature.ts';
import { TestHub } from '../hub/directory-fixture.ts';

it('lists the worst site first, and hides the sites outside a scope', async () => {
  const hub = new TestHub();
  hub.report('shop-2');
  hub.clock.advance(60_000);
  hub.report('shop-1');
  hub.admit('barn', 'invited');
  const members = { get: (name: string) => hub.members.get(name), list: () => [...hub.members.values()] };
  const context = { members, parts: [], receiver: () => undefined };
  const current = {
    members,
    get sites(): unknown {
      return new StateReceiver(site, context);
    },
  };
  const site = {
    config: { site: 'home' },
    clock: hub.clock,
    state: { shared: hub },
    hub: () => ({ current }),
    uplink() {},
  } as never;
  const app = Fastify();
  onTestFinished(() => app.close());
  let scope: object | undefined;
  app.addHook('onRequest', async (request) => {
    request.identity = { username: 'ann', role: 'reader', ...(scope && { scope: scopeSchema.parse(scope) }) };
  });
  (await sites.start(site))?.routes?.(app);
  const get = async (path = '') => (await app.inject(`/hub/sites${path}`)).json();
  expect((await get()).sites).toMatchObject([{ name: 'shop-2' }, { name: 'shop-1' }, { name: 'barn' }]);
  expect(await get('?query=SHOP&offset=1&limit=1')).toMatchObject({ total: 2, sites: [{ name: 'shop-1' }] });
  scope = { sites: ['*-1'] };
  expect(await get()).toMatchObject({ total: 1, sites: [{ name: 'shop-1' }] });
  expect(await get('/shop-2')).toMatchObject({ code: 'SITE_NOT_FOUND' });
  scope = { devices: ['*'] };
  expect(await get()).toEqual({ total: 0, counts: {}, sites: [] });
});
