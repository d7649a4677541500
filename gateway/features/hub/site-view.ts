import { minuteAt } from '../../../core/history/report/index.ts';
import type { Item } from '../../../core/hub/state.ts';
import type { SiteSummary } from '../../../core/operations/sites.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import { own } from '../../devices/registry/quantity.ts';
import type { SiteView } from '../../history/index.ts';

export type Devices = ReadonlyMap<string, Item<'device'>>;

/**
 * A stand-in value for each metric type, since a site's description has only the types. Some code guesses a metric's meaning from its
 * value, so the number is 50, which looks like neither an on/off state nor a battery voltage.
 */
const PLACEHOLDERS = { number: 50, boolean: false, string: '', unavailable: null };

/** Builds lookups of entries, labels, settings and calibrations from the device descriptions that a connected site sent to the hub. */
export function describeDevices(site: string, devices: Devices): Omit<SiteView, 'timeZone' | 'store' | 'clock'> {
  const entries = new Map<string, DeviceEntry>();
  for (const [device, { types, ...item }] of devices) {
    const metrics = Object.fromEntries(Object.entries(types).map(([metric, type]) => [metric, PLACEHOLDERS[type]]));
    entries.set(device, { ...(item as Partial<DeviceEntry>), site, device, metrics } as DeviceEntry);
  }
  return {
    site,
    device: (device) => entries.get(device),
    hasRole: (device, metric) => devices.get(device)?.meters?.includes(metric) === true,
    labelOf: (device) => devices.get(device),
    setting: (device, metric) => own(devices.get(device)?.settings, metric),
    calibrations: (device, metric) => own(devices.get(device)?.calibrations, metric) ?? [],
  };
}

/** The reasons why the hub may have fewer readings than the site. */
export function shortfallsOf(
  { name, isStale, lastContactMs, backlog, missing, isSendingHistory }: SiteSummary,
  timeZone: string,
  differences: string[],
): string[] {
  const since = lastContactMs === undefined ? '' : ` since ${minuteAt(lastContactMs, timeZone)}`;
  return [
    isStale ? `${name} has not been in contact${since}, so its newer readings are missing.` : [],
    backlog ? `${name} has yet to send ${backlog} readings.` : [],
    isSendingHistory ? `${name} has yet to send earlier readings or edits, so these figures may change.` : [],
    missing ? `${missing} readings of ${name} have not reached the hub.` : [],
    differences,
  ].flat();
}
