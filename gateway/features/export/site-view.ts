import { type Scope, type Sees, seesSite } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { deviceKey } from '../../../core/protocol/index.ts';
import type { Site } from '../../wiring/index.ts';
import { hub } from '../hub/feature.ts';
import { readPrices } from '../prices/prices.ts';
import type { Records } from '../reports/index.ts';
import { connectedSites } from '../sites/feature.ts';
import type { SiteView } from './routes.ts';

/** The own site, or a site that is connected to this hub. Throws SITE_NOT_FOUND, alike for an unknown site and a hidden one. */
export async function siteViewOf(
  site: Site,
  name = site.config.site,
  scope?: Scope,
  sees?: Sees,
): Promise<SiteView & { records?: Records }> {
  if (name === site.config.site) return { ...ownView(site), sees };
  const [directory, member] = [connectedSites(site), site.features.get(hub)?.current?.members.get(name)];
  if (!directory || !member || !seesSite(scope, name, site.config.site))
    throw new LatticeError('SITE_NOT_FOUND', `No connected site is named ${JSON.stringify(name)}.`);
  const { describeHistory } = await import('../hub/eras.ts');
  const { shortfallsOf } = await import('../hub/site-view.ts');
  const { site: summary, timeZone, problems } = directory.describe(member);
  if (timeZone === undefined || summary.health === 'unknown')
    throw new LatticeError('SETTINGS_NOT_LOADED', `${name} has not sent its time zone and units yet.`, {
      remedy: '`lattice hub sites` shows whether the site is in contact.',
    });
  const [{ clock, config }, warnings] = [site, shortfallsOf(summary, timeZone, problems)];
  const view = {
    ...describeHistory(name, directory.descriptions(name)),
    timeZone,
    warnings,
    clock,
    store: config.store,
  };
  const { RecordStore } = await import('../hub/records/store.ts');
  const records = (await import('../hub/records/view.ts')).recordsOf(new RecordStore(site.state.shared, name), view);
  return { ...view, records, prices: records.prices };
}

function ownView({ config: { site, store }, clock, decoding, devices, settings, state }: Site): SiteView {
  return {
    site,
    store,
    clock,
    timeZone: decoding.timeZone,
    device: devices.entry,
    labelOf: (device) => devices.labels.labelOf(device),
    prices: () => readPrices(settings),
    setting: (device, metric) => state.settings.latest(deviceKey(site, device))?.settings.get(metric),
    calibrations: (device, metric) => state.settings.calibrations(deviceKey(site, device), metric),
  };
}
