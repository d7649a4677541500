import { type Scope, type Sees, seesSite } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { deviceKey } from '../../../core/protocol/index.ts';
import type { SiteView } from '../../history/index.ts';
import type { Site } from '../../wiring/index.ts';
import { readPrices } from '../prices/prices.ts';

/** The own site, or a site that is connected to this hub. Throws SITE_NOT_FOUND, alike for an unknown site and a hidden one. */
export async function siteViewOf(site: Site, name = site.config.site, scope?: Scope, sees?: Sees): Promise<SiteView> {
  if (name === site.config.site) return { ...ownView(site), sees };
  const view = seesSite(scope, name, site.config.site) && site.connected?.view(name);
  if (view) return view;
  throw new LatticeError('SITE_NOT_FOUND', `No connected site is named ${JSON.stringify(name)}.`);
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
