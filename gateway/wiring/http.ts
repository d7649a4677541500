import type { FastifyInstance } from 'fastify';
import { LatticeError } from '../../core/base/errors/index.ts';
import { listenError } from '../../core/base/process/index.ts';
import { fillHlcMetrics } from '../../core/net/http/index.ts';
import { tlsUrl } from '../../core/net/index.ts';
import { secureApp } from '../../core/net/tls/index.ts';
import { type ApiOptions, adminRoutes, createApi, storeRoutes } from '../api/index.ts';
import { withMembership } from '../cluster/membership/index.ts';
import type { Shadows } from '../devices/shadows/index.ts';
import type { Features } from './features.ts';
import type { Needs, Services } from './services.ts';
import { faultsOf } from './status.ts';

/**
 * Routes that are refused until this gateway has a copy of the site's shared state. Before then, they would show, edit or back up an empty
 * state.
 */
const NEEDS_STATE = /^\/(devices|device-list|device-details|device-metrics|data|query|v1\/admin\/snapshot)/;

/** Serves the HTTP API: the gateway's own routes and those of its features. */
export async function listen(site: Services, features: Features): Promise<{ app: FastifyInstance; url: string }> {
  const { config, cluster, fleet, readings, devices, leaderTasks, admin } = site;
  const { id, http, tls } = config;
  const { shared } = site.state;
  const byOwnName = <T extends { site: string; device: string }>(of: T): T => ({
    ...of,
    device: devices.ownName(of.device, of.site),
  });
  const app = createApi({
    ...admin,
    keys: config,
    requestAudit: site.requestAudit,
    scopes: site.scopes,
    allowedOrigins: () => site.settings.current.allowedOrigins,
    shared,
    trace: {
      rejections: (of) => site.inspector.rejections(byOwnName(of)),
      trace: (of) => site.inspector.trace(byOwnName(of)),
    },
    status: site.status,
    health: () => ({
      id,
      brokerUp: site.broker.client.isUp,
      storeUp: readings.replicator.isStoreUp,
      problems: faultsOf(site),
    }),
    device: devices.entryIn,
    query: (text) => fleet.query(text),
    seen: (status) => withMembership(status, cluster.membership.status()),
    fillMetrics: (registry) => {
      leaderTasks.fillMetrics(registry);
      fillHlcMetrics(registry, cluster.agreement.transport.hlc);
      for (const each of [fleet, ...features.with('fillMetrics')]) each.fillMetrics(registry);
    },
    fleet: renamedFleet(cluster.sites, site),
    shadows: renamedShadows(fleet.shadows, site),
    matching: async (where) => ({ site: config.site, devices: await devices.matching(where) }),
    time: { status: () => cluster.time.status(), set: async (to) => cluster.time.set(to) },
    shards: site.shards.service,
    delivery: readings.delivery,
    jobs: leaderTasks,
  });
  app.addHook('preHandler', async ({ routeOptions }) => {
    if (!site.shards.settings.hasCopy && NEEDS_STATE.test(routeOptions.url ?? ''))
      throw new LatticeError('SETTINGS_NOT_LOADED', `${id} is waiting for the site's settings.`);
  });
  const sources = features.with('backup').map((each) => () => each.backup());
  adminRoutes(app, {
    ...admin,
    shared,
    sources,
    backups: leaderTasks.backups,
    timeZone: () => site.decoding.timeZone,
  });
  const connected = features.get('connected');
  storeRoutes(app, config, admin.clock, () => connected?.directory && connected.has, features.get('expiry'));
  for (const each of features.with('routes')) each.routes(app);
  secureApp(app, tls, site.log);
  try {
    const url = await app.listen(http);
    return { app, url: tls?.required ? tlsUrl(url) : url };
  } catch (error) {
    throw listenError(error, http.host, http.port);
  }
}

/** Translates device names, since a renamed device's shadow is still stored under the name in its topics. */
function renamedShadows(shadows: Shadows, { devices }: Needs<'devices'>): Pick<Shadows, 'get' | 'desire' | 'settle'> {
  const own = (site: string, device: string): string => devices.ownName(device, site);
  return {
    get: (site, device) => shadows.get(site, own(site, device)),
    desire: (site, device, ...rest) => shadows.desire(site, own(site, device), ...rest),
    settle: (site, device, ...rest) => shadows.settle(site, own(site, device), ...rest),
  };
}

/** Translates renamed devices to the names under which their desired settings are stored. The response uses the request's names. */
function renamedFleet(sites: ApiOptions['fleet'], { devices: { ownName } }: Needs<'devices'>): typeof sites {
  return {
    status: () => sites.status(),
    desired: (site, device) => sites.desired(site, ownName(device, site)),
    async rollOut(changes, ...rest) {
      const owned = changes.map((each) => ({ ...each, device: ownName(each.device, each.site) }));
      const result = await sites.rollOut(owned, ...rest);
      const given = new Map(owned.map(({ site, device }, at) => [`${site}/${device}`, changes[at]?.device]));
      for (const each of result.devices) each.device = given.get(`${each.site}/${each.device}`) ?? each.device;
      return result;
    },
  };
}
