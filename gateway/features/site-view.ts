import type { Scope, Sees } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/errors/index.ts';
import { deviceKey } from '../../core/protocol/index.ts';
import type { SiteView } from '../api/index.ts';
import { readPrices } from '../settings/index.ts';
import type { Site } from '../wiring/index.ts';

/** The own site, or a site that is connected to this hub. Throws USAGE, alike for an unknown site and a hidden one. */
export async function siteViewOf(site: Site, name = site.config.site, _scope?: Scope, sees?: Sees): Promise<SiteView> {
  if (name === site.config.site) return { ...ownView(site), sees };
  throw new LatticeError('USAGE', `No connected site is named ${JSON.stringify(name)}.`);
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
