import { parentsOf, type Sees } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { isRetired } from '../../../core/operations/devices.ts';
import type { DeviceCounts, DeviceTotals } from '../../../core/operations/totals.ts';
import { factOf, isProbe, locationKey, SIMULATOR } from '../../../core/protocol/index.ts';
import { inSlices } from '../../../core/structures/index.ts';
import { delay } from '../../../core/time/index.ts';
import type { Presence } from '../../devices/live-state/index.ts';
import type { Site } from '../../wiring/index.ts';
import { alerts } from '../alerts/feature.ts';
import type { Firing } from '../alerts/index.ts';
import { type DeviceState, stateReader, withAlerts } from './state.ts';

/*
 * Totals come from a census: one pass over the live state that builds an entry only for a device that may be silent. Requests share it until
 * it expires, and add the present alerts. Nothing runs or is kept while nobody asks.
 */

/** A census is kept for this many times its duration, which limits its share of the CPU. */
const KEPT_FACTOR = 20;
export const KEPT_MS_MAX = 15_000;

interface Counted {
  device: string;
  location: string;
  state: DeviceState;
  isTest: boolean;
  seenMs: number | undefined;
}

const isUrgent = ({ severity, isSilenced, isMissing, isSilence }: Firing): boolean =>
  severity === 'critical' && !isSilenced && !isMissing && !isSilence;
const noDevices = (): DeviceCounts => ({ total: 0, online: 0, silent: 0, offline: 0, never: 0, alarm: 0, urgent: 0 });

export function deviceTotals(site: Site, stopped: AbortSignal) {
  let shared: Promise<Map<string, Counted>> | undefined;
  const take = async (): Promise<Map<string, Counted>> => {
    const startMs = site.clock.monotonicMs();
    try {
      return await census(site);
    } finally {
      const keptMs = Math.min(KEPT_FACTOR * (site.clock.monotonicMs() - startMs), KEPT_MS_MAX);
      void delay(site.clock, keptMs, stopped).then(() => (shared = undefined));
    }
  };
  return async ({ limit, offset }: { limit: number; offset: number }, sees?: Sees): Promise<DeviceTotals> => {
    shared ??= take();
    const [all, firing] = await Promise.all([shared, site.features.get(alerts)?.service?.firing(sees)]);
    const { locations, ...sum } = tally(
      all.values(),
      Map.groupBy(firing ?? [], ({ device }) => device),
      sees,
    );
    return { ...sum, locationCount: locations.length, locations: locations.slice(offset, offset + limit) };
  };
}

async function census(site: Site): Promise<Map<string, Counted>> {
  const { devices, state, config, fleet } = site;
  await devices.labels.load();
  if (!devices.labels.isKnown)
    throw new LatticeError('SETTINGS_NOT_LOADED', "The gateway is waiting for the devices' locations.");
  const [all, prefixes] = [new Map<string, Counted>(), new Set<string>()];
  const stateOf = stateReader(site);
  const add = ({ device, seenMs, isOffline = false, meta }: Presence): void => {
    const isGone =
      seenMs === undefined && (fleet.names.replaced.has(device) || isRetired(device, devices.ownName(device), seenMs));
    if (isGone || isProbe(device)) return;
    const location = devices.labels.locationOf(device);
    all.set(device, {
      device,
      location: factOf('location', device, { location, area: meta?.area }),
      state: stateOf(device, seenMs, isOffline),
      isTest: !location && meta?.manufacturer === SIMULATOR,
      seenMs,
    });
    if (device.includes('.')) for (const hub of parentsOf(device)) prefixes.add(hub);
  };
  for await (const slice of inSlices(state.devices.presences(config.site))) slice.forEach(add);
  for await (const slice of inSlices(site.authenticator.directory.records.keys()))
    for (const device of slice.map((own) => devices.nameOf(own)))
      if (!all.has(device) && devices.hasLogin(device)) add({ device });
  for (const name of prefixes) if (all.get(name)?.state === 'never') all.delete(name);
  return all;
}

function tally(all: Iterable<Counted>, firing: Map<string, Firing[]>, sees?: Sees) {
  const [sum, places] = [{ ...noDevices(), tests: 0 }, new Map<string, DeviceTotals['locations'][number]>()];
  const spellings: typeof places = new Map();
  const placeOf = (name: string) => places.getOrInsertComputed(locationKey(name), () => ({ name, ...noDevices() }));
  for (const { device, location, isTest, seenMs, state: known } of all) {
    if (sees?.(device) === false) continue;
    const own = firing.get(device);
    const state = withAlerts(known, seenMs, own);
    for (const counts of [sum, spellings.getOrInsertComputed(location, () => placeOf(location))]) {
      counts.total++;
      if (state !== 'away') counts[state]++;
      if (own) counts.alarm++;
      if (own?.some(isUrgent)) counts.urgent++;
    }
    if (isTest) sum.tests++;
  }
  const { compare } = new Intl.Collator('en', { numeric: true });
  const locations = [...places.values()].sort(
    (a, b) =>
      b.urgent - a.urgent ||
      b.alarm - a.alarm ||
      b.silent + b.offline - a.silent - a.offline ||
      b.never - a.never ||
      compare(a.name, b.name),
  );
  return { ...sum, locations };
}
