import { type Scope, type Sees, seesSite } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { hasRoleIn } from '../../../core/history/index.ts';
import { deviceKey } from '../../../core/protocol/index.ts';
import type { Records, SiteView } from '../../history/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { readPrices } from '../prices/prices.ts';

const CAVEAT = 'These readings came from another site, without its alerts, notes and changes.';
const NO_RECORDS: Records = {
  pasts: () => [],
  notes: async () => [],
  history: () => ({ entries: [], lost: [], units: [], acks: [], events: [], gaps: [], caveat: CAVEAT }),
};

type Given = Needs<'connected' | 'decoding' | 'devices' | 'settings' | 'state'>;

/** Finds a site by name: this site, a site connected to this hub, or a bridged site. Throws SITE_NOT_FOUND if it is unknown or hidden. */
export async function siteViewOf(site: Given, name = site.config.site, scope?: Scope, sees?: Sees): Promise<SiteView> {
  const hasRole = (device: string, metric: string) => hasRoleIn(site.settings.record.meters ?? [], device, metric);
  if (name === site.config.site) return { ...localView(site, name), sees, hasRole };
  const view = seesSite(scope, name, site.config.site) && site.connected()?.view(name);
  if (view) return view;
  // A site that reports over an MQTT bridge is visible only to unrestricted users. A restricted user's `scope` cannot grant it, since a
  // scope lists only this site's devices and the sites connected to this hub.
  if (scope === undefined && !site.connected()?.has(name) && site.devices.otherSites().includes(name)) {
    // Omits this site's labels, prices and rules, which do not apply to a bridged device even if it has the same name as a local one.
    return { ...localView(site, name), labelOf: () => undefined, prices: async () => [], records: NO_RECORDS };
  }
  throw new LatticeError('SITE_NOT_FOUND', `No connected site is named ${JSON.stringify(name)}.`);
}

function localView({ config: { store }, clock, decoding, devices, settings, state }: Given, site: string): SiteView {
  return {
    site,
    store,
    clock,
    timeZone: decoding.timeZone,
    device: (device) => devices.entryIn(site, device),
    labelOf: (device) => devices.labels.labelOf(device),
    prices: () => readPrices(settings),
    setting: (device, metric) => state.settings.latest(deviceKey(site, device))?.settings.get(metric),
    calibrations: (device, metric) => state.settings.calibrations(deviceKey(site, device), metric),
  };
}
