import type { Registry } from 'prom-client';
import { seesSite } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { addGauge } from '../../../core/net/http/index.ts';
import { SITE_HEALTHS, SITES, type SiteSummary } from '../../../core/operations/sites.ts';
import { router } from '../../api/index.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';
import type { StateReceiver } from '../hub/state.ts';

const receiverOf = ({ hub }: Needs<'hub'>) => hub()?.current?.sites;

/** Shows a hub's sites in the API, in `status` and as metrics. */
export const sites = defineFeature({ name: 'sites', needs: ['hub', 'uplink'], start });

function start(site: Needs<'hub' | 'uplink'>): Running {
  const all = (): SiteSummary[] | undefined => receiverOf(site)?.list(() => true);
  /**
   * Waits for the hub feature to load, so that a starting hub does not appear to have no sites. A site that sends to a hub skips the wait,
   * and so responds even without a quorum.
   */
  const loaded = async (): Promise<StateReceiver | undefined> => {
    if (!receiverOf(site) && !site.uplink()?.current) await site.hub()?.refresh();
    return receiverOf(site);
  };
  return {
    routes(app) {
      router(app)(SITES.list, async ({ query: { query, offset, limit, units } }, { identity }) => {
        const isWanted = (name: string): boolean =>
          seesSite(identity?.scope, name, site.config.site) && name.toLowerCase().includes(query.toLowerCase());
        const found = (await loaded())?.list(isWanted, units) ?? [];
        return { ...countsOf(found), sites: found.slice(offset).slice(0, limit) };
      });
      router(app)(SITES.get, async ({ params: { name }, query }, { identity }) => {
        const [receiver, member] = [await loaded(), site.hub()?.current?.members.get(name)];
        if (receiver && member && seesSite(identity?.scope, name, site.config.site))
          return receiver.detail(member, query.units);
        throw new LatticeError('SITE_NOT_FOUND', `This hub has no site named ${name}.`);
      });
    },
    status() {
      const found = all();
      return found ? { sites: countsOf(found) } : {};
    },
    fillMetrics: (registry) => fillSiteMetrics(registry, all()),
  };
}

export function fillSiteMetrics(registry: Registry, found: SiteSummary[] | undefined): void {
  if (found === undefined) return;
  const { counts } = countsOf(found);
  const byHealth = addGauge(registry, 'lattice_hub_sites', 'Sites of this hub', ['health']);
  for (const health of SITE_HEALTHS) byHealth.set({ health }, counts[health] ?? 0);
  const backlog = addGauge(registry, 'lattice_hub_backlog_readings', 'Readings that sites in contact have yet to send');
  backlog.set(found.reduce((sum, each) => sum + (each.isStale ? 0 : (each.backlog ?? 0)), 0));
}

function countsOf(found: SiteSummary[]): { total: number; counts: Record<string, number> } {
  const counts: Record<string, number> = {};
  for (const { health } of found) counts[health] = (counts[health] ?? 0) + 1;
  return { total: found.length, counts };
}
