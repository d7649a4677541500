import type { Sees } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { inSlices } from '../../../core/base/structures/index.ts';
import { delay } from '../../../core/base/time/index.ts';
import type { DeviceCounts, DeviceTotals } from '../../../core/operations/totals.ts';
import { factOf, locationKey } from '../../../core/protocol/index.ts';
import type { Needs } from '../../wiring/index.ts';
import type { Firing } from '../alerts/index.ts';
import { isTest } from './filter.ts';
import { type DeviceState, stateReader, withAlerts } from './state.ts';
import type { DeviceView } from './view.ts';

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

export function deviceTotals(
  site: Needs<'alerts' | 'devices' | 'features' | 'state'>,
  view: DeviceView,
  stopped: AbortSignal,
) {
  let shared: Promise<Counted[]> | undefined;
  const take = async (): Promise<Counted[]> => {
    const startMs = site.clock.monotonicMs();
    try {
      return await census(site, view);
    } finally {
      const keptMs = Math.min(KEPT_FACTOR * (site.clock.monotonicMs() - startMs), KEPT_MS_MAX);
      void delay(site.clock, keptMs, stopped).then(() => (shared = undefined));
    }
  };
  return async ({ limit, offset }: { limit: number; offset: number }, sees?: Sees): Promise<DeviceTotals> => {
    shared ??= take();
    const [all, firing] = await Promise.all([shared, site.alerts()?.firing(sees)]);
    const { locations, ...sum } = tally(
      all,
      Map.groupBy(firing ?? [], ({ device }) => device),
      sees,
    );
    return { ...sum, locationCount: locations.length, locations: locations.slice(offset, offset + limit) };
  };
}

async function census(site: Needs<'devices' | 'features' | 'state'>, view: DeviceView): Promise<Counted[]> {
  const { rows, lacks } = await view.rows(
    { imported: 'cached' },
    { sees: undefined, isOperator: false },
    site.config.site,
  );
  if (lacks.includes('labels'))
    throw new LatticeError('SETTINGS_NOT_LOADED', "The gateway is waiting for the devices' locations.");
  const [all, { stateOf }] = [[] as Counted[], stateReader(site)];
  for await (const slice of inSlices(rows))
    for (const row of slice) {
      const { device, location, meta, lastSeenMs: seenMs, isHub } = row;
      const place = factOf('location', device, { location, area: meta?.area });
      if (!isHub) all.push({ device, location: place, state: stateOf(row), isTest: isTest(row), seenMs });
    }
  return all;
}

function tally(all: Iterable<Counted>, firing: Map<string, Firing[]>, sees?: Sees) {
  const [sum, places] = [{ ...noDevices(), tests: 0 }, new Map<string, DeviceTotals['locations'][number]>()];
  const spellings: typeof places = new Map();
  const placeOf = (name: string) => places.getOrInsertComputed(locationKey(name), () => ({ name, ...noDevices() }));
  for (const { device, location, isTest: isCountedApart, seenMs, state: known } of all) {
    if (sees?.(device) === false) continue;
    const own = firing.get(device);
    const state = withAlerts(known, seenMs, own);
    for (const counts of [sum, spellings.getOrInsertComputed(location, () => placeOf(location))]) {
      counts.total++;
      if (state !== 'away') counts[state]++;
      if (own) counts.alarm++;
      if (own?.some(isUrgent)) counts.urgent++;
    }
    if (isCountedApart) sum.tests++;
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
