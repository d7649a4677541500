import { parentsOf, type Sees } from '../../../core/auth/index.ts';
import type { DeviceFilter } from '../../../core/operations/devices.ts';
import { inSlices } from '../../../core/structures/index.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import type { Site } from '../../wiring/index.ts';
import { alerts } from '../alerts/feature.ts';
import { batteryOf } from '../alerts/index.ts';
import { stateReader, withAlerts } from './state.ts';

/** The sorted names of the site's devices that match a selector, and have a state and a battery's charge. */
export async function filterDevices(
  site: Site,
  { where, state, battery }: DeviceFilter,
  sees?: Sees,
): Promise<string[]> {
  const names = await site.devices.matching(where, sees);
  if (state === undefined && battery === undefined) return names;
  const firing = state && (await site.features.get(alerts)?.service?.firing(sees));
  const [alertsOf, stateOf] = [Map.groupBy(firing ?? [], ({ device }) => device), stateReader(site)];
  // An account that only publishes for other devices, such as zigbee2mqtt's, is not a device.
  const hubs = new Set(state === 'never' ? site.devices.eachName().flatMap(parentsOf) : []);
  const hasState = (name: string, entry: DeviceEntry | undefined): boolean => {
    if (hubs.has(name)) return false;
    if (state === undefined || state === 'alarm') return state === undefined || alertsOf.has(name);
    const known = stateOf(name, entry?.lastSeenMs, entry?.availability === 'offline');
    return withAlerts(known, entry?.lastSeenMs, alertsOf.get(name)) === state;
  };
  const hasBattery = (entry: DeviceEntry | undefined): boolean => {
    if (battery === undefined) return true;
    const found = entry && batteryOf(entry, sees);
    return found !== undefined && (battery === 'low' || !found.isPercent ? found.isLow : found.charge < battery);
  };
  const found: string[] = [];
  for await (const slice of inSlices(names))
    for (const name of slice) {
      const entry = site.devices.entry(name);
      if (hasState(name, entry) && hasBattery(entry)) found.push(name);
    }
  return found;
}
