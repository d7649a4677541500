import type { FastifyInstance, FastifyRequest } from 'fastify';
import { isVoid, tokenIdOf } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { quotasOf } from '../../../core/net/http/index.ts';
import { HUB, HUB_KEYS, HUB_MEMBERS, type HubMember, hubMemberSchema } from '../../../core/operations/hub.ts';
import type { Revocable } from '../../../core/operations/tokens.ts';
import { actorOf, adminAccess, router } from '../../api/index.ts';
import type { ReadOptions } from '../../cluster/coordination/index.ts';
import {
  type ConnectedSites,
  defineFeature,
  type Feature,
  type Needs,
  type OnDemand,
  onDemand,
} from '../../wiring/index.ts';
import { MEMBERS } from './collection.ts';
import { deletionRoutes } from './deletions/routes.ts';
import type { Hub } from './hub.ts';
import type { Member } from './members.ts';
import type { ReceiverFactory } from './receiver.ts';

declare module '../../wiring/feature.ts' {
  interface Provided {
    hub: OnDemand<Hub>;
  }
}

const NEEDS = [
  'admin',
  'authority',
  'cluster',
  'collections',
  'copies',
  'currentAuthority',
  'decoding',
  'deps',
  'devices',
  'features',
  'meshTime',
  'readings',
  'state',
  'store',
] as const;
type Given = Needs<(typeof NEEDS)[number]>;

export const hubWith = (receivers?: readonly ReceiverFactory[]): Feature =>
  defineFeature({
    name: 'hub',
    needs: NEEDS,
    start(site) {
      const loaded = onDemand(site, HUB_KEYS.enabled, async () => new (await import('./hub.ts')).Hub(site, receivers));
      const connected: ConnectedSites = {
        // The hub loads on demand. Until it has loaded, the site's name is looked up in the shared CRDT state instead.
        has: (name) =>
          (loaded.current?.members.get(name) ?? site.state.shared.state.doc(HUB_MEMBERS, name)) !== undefined,
        get directory() {
          return loaded.current?.sites?.directory;
        },
        view(name) {
          const member = loaded.current?.members.get(name);
          return member && loaded.current?.sites?.view(member);
        },
      };
      return Object.assign(loaded, {
        provides: { hub: loaded, connected },
        routes: (app: FastifyInstance) => serve(app, site, loaded),
        tokens: (read: ReadOptions) => openInvitations(site, loaded, read),
      });
    },
  });

/** Makes this site a hub, which receives other sites' data. The code is loaded only once an operator has invited a site to connect. */
export const hub = hubWith();

/** Stores what Grafana needs to show a hub's sites. It runs apart, so that its failure does not stop the hub. */
export const hubGrafana = defineFeature({
  name: 'hub-grafana',
  needs: ['cluster', 'copies', 'hub', 'state', 'store'],
  start: (site) =>
    onDemand(site, HUB_KEYS.enabled, async () => {
      const { GrafanaWriter } = await import('./grafana/writer.ts');
      return new GrafanaWriter(site, () => {
        const { sites, members } = site.hub()?.current ?? {};
        return { directory: sites?.directory, members: members?.list() ?? [] };
      });
    }),
});

async function openInvitations(site: Given, loaded: OnDemand<Hub>, read: ReadOptions): Promise<Revocable[]> {
  const { records } = await site.collections.of<Member>(MEMBERS).read(read);
  const isOpen = (each: Member): boolean =>
    each.state === 'invited' && site.clock.wallMs() <= each.expiresMs && !isVoid(each, each.invitedMs, site.authority);
  return [...records.values()].filter(isOpen).map(({ id, name, by, expiresMs }) => ({
    id: tokenIdOf(id),
    kind: 'hub',
    subject: name,
    by,
    expiresMs,
    async revoke(details) {
      const { members } = (await loaded.refresh()) as Hub;
      await members.change(name, { act: HUB.revoke.audit, details }, (old) => {
        if (old?.id === id && old.state === 'invited') return { ...old, state: 'revoked' };
        throw new LatticeError('USAGE', 'This invitation has just been used or replaced.');
      });
    },
  }));
}

function serve(app: FastifyInstance, site: Given, loaded: OnDemand<Hub>): void {
  const route = router(app, adminAccess(site.config));
  const quotas = quotasOf(app);
  async function change(request: FastifyRequest, name: string, { quota, ...rest }: Partial<HubMember>) {
    const unknown = (): never => {
      throw new LatticeError('USAGE', `This hub has no site ${name}.`);
    };
    const act = request.routeOptions.config.operation?.audit as string;
    const details = { ...(quota as Record<string, number>), ...actorOf(request) };
    const { members } = (await loaded.refresh()) ?? unknown();
    const next = (old: HubMember = unknown()): HubMember => ({ ...old, ...rest, quota: { ...old.quota, ...quota } });
    return hubMemberSchema.parse(await members.change(name, { act, details }, next));
  }

  route(HUB.invite, async ({ body }, request) => {
    const { invite } = await import('./invitations.ts');
    const invitation = await invite(site, body, actorOf(request), loaded.current?.members);
    await loaded.refresh();
    return invitation;
  });
  route(HUB.revoke, ({ params }, request) => change(request, params.name, { state: 'revoked' }));
  route(HUB.quota, ({ params, body }, request) => change(request, params.name, { quota: body }));
  deletionRoutes(route, site, loaded);
  app.post(HUB.receive.path, {
    config: { operation: HUB.receive, hasOwnAuthentication: true },
    // Handles the request in `onRequest`, before Fastify reads the body, so that the hub can apply its rate and size limits per site rather
    // than per IP address.
    onRequest: async (request, reply) =>
      loaded.current ? loaded.current.serve(request.raw, reply.hijack().raw, quotas) : reply.code(503).send(),
    handler() {},
  });
}
