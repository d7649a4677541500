import { LatticeError } from '../../core/errors/index.ts';
import { isRetired } from '../../core/operations/devices.ts';
import { deviceKey } from '../../core/protocol/index.ts';
import type { LabelMirror } from '../admin/index.ts';
import type { DeviceEntry, DeviceRegistry, LiveDevice } from '../devices/registry/index.ts';
import type { FleetParts } from './fleet.ts';

/**
 * The one place to look up a device. An entry merges what this gateway has ingested with what the others have replicated.
 * Devices go by their present names; a device's own name is the one in its login and topics, which a rename does not change.
 */
export function deviceDirectory(
  ownSite: string,
  fleet: Pick<FleetParts, 'state' | 'names'>,
  registry: DeviceRegistry,
  labels: LabelMirror,
): DeviceDirectory {
  const complete = (own: DeviceEntry): DeviceEntry | undefined =>
    fleet.state ? fleet.state.devices.complete(own) : own;
  const entryIn = (site: string, device: string): DeviceEntry | undefined => {
    const own = registry.get(site, device);
    return own === undefined ? fleet.state?.devices.get(site, device) : complete(own);
  };
  const ofAllSites = (): DeviceEntry[] => {
    const entries = new Map<string, DeviceEntry>();
    for (const entry of fleet.state?.devices.entries() ?? []) entries.set(deviceKey(entry.site, entry.device), entry);
    for (const own of registry.entries()) {
      const entry = complete(own);
      if (entry !== undefined) entries.set(deviceKey(entry.site, entry.device), entry);
    }
    return [...entries.values()]
      .filter(({ device, lastSeenMs }) => !isRetired(device, fleet.names.ownName(device), lastSeenMs))
      .sort((one, other) => (other.lastSeenMs ?? 0) - (one.lastSeenMs ?? 0));
  };
  return {
    entry: (device) => entryIn(ownSite, device),
    entries: () => ofAllSites().filter(({ site }) => site === ownSite),
    labels,
    entryIn,
    ofAllSites,
    live: (device) => registry.find(ownSite, device),
    ownName: (device) => fleet.names.ownName(device),
    nameOf: (ownName) => fleet.names.nameOf(ownName) ?? ownName,
    inPath({ site, device }) {
      if (site === ownSite) return device;
      throw new LatticeError('USAGE', `This gateway manages the devices of the site ${ownSite}.`);
    },
  };
}

export interface DeviceDirectory {
  entry: (device: string) => DeviceEntry | undefined;
  /** This site's devices, most recently seen first. */
  entries: () => DeviceEntry[];
  /** Like `entry` and `entries`, but including the devices of linked sites. */
  entryIn: (site: string, device: string) => DeviceEntry | undefined;
  ofAllSites: () => DeviceEntry[];
  /** The mutable state of a device that this gateway ingests. */
  live: (device: string) => LiveDevice | undefined;
  labels: LabelMirror;
  ownName: (device: string) => string;
  nameOf: (ownName: string) => string;
  /** The device in a route's path. Throws USAGE if it belongs to another site. */
  inPath: (params: { site: string; device: string }) => string;
}
