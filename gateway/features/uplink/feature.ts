import type { FastifyInstance } from 'fastify';
import { HUB, HUB_KEYS, type UplinkStatus } from '../../../core/operations/hub.ts';
import { actorOf, adminAccess, router } from '../../api/index.ts';
import { type Feature, type OnDemand, onDemand, type Site } from '../../wiring/index.ts';
import type { SourceFactory } from './source.ts';
import type { Uplink } from './uplink.ts';

const load = () => import('./enrolment.ts');

export const uplinkWith = (sources?: readonly SourceFactory[]): Feature<OnDemand<Uplink>> => ({
  name: 'uplink',
  start(site) {
    const loaded = onDemand(site, HUB_KEYS.uplink, async (value) => (await load()).uplinkOf(site, value, sources));
    return Object.assign(loaded, { routes: (app: FastifyInstance) => serve(app, site, loaded) });
  },
});

/** Sends this site's data to its hub. It loads when the site connects to one. */
export const uplink = uplinkWith();

function serve(app: FastifyInstance, site: Site, loaded: OnDemand<Uplink>): void {
  const route = router(app, adminAccess(site.config));
  const status = async (): Promise<UplinkStatus> => (await loaded.refresh())?.describe() ?? { state: 'none' };
  route(HUB.uplink, () => loaded.current?.describe() ?? status());
  route(HUB.connect, async ({ body }, request) => {
    await (await load()).connect(site, body.token, actorOf(request), loaded.current?.describe().state);
    return status();
  });
  route(HUB.disconnect, async (_input, request) => {
    await (await load()).disconnect(site, actorOf(request));
    return status();
  });
}
