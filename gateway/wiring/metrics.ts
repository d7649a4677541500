import { SiteMetrics } from '../admin/index.ts';
import type { FleetState } from '../devices/live-state/index.ts';
import type { DeviceRegistry } from '../devices/registry/index.ts';
import type { FleetParts } from './fleet.ts';

/** Call it once the fleet's state is open. */
export function createSiteMetrics(site: string, fleet: FleetParts, registry: DeviceRegistry): SiteMetrics {
  const state = fleet.state as FleetState;
  return new SiteMetrics({
    site,
    settings: state.settings,
    device: (name) => fleet.device(site, name, registry.get(site, name)),
    devices: () => fleet.devices(registry.entries()),
    statedUnit: (device, metric) => state.devices.statedUnit(site, device, metric),
    warnings: async () => [],
  });
}
