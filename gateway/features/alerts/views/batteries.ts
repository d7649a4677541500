import type { Sees } from '../../../../core/auth/index.ts';
import { inSlices } from '../../../../core/base/structures/index.ts';
import type { Battery } from '../../../../core/operations/devices.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { BATTERY_LOW, gaugeOf } from '../core/index.ts';

/** Lists batteries, emptiest first, by the charge that a `battery low` alert rule computes. A device is listed only once. */
export async function listBatteries(entries: readonly DeviceEntry[], sees?: Sees, { offset = 0, limit = 500 } = {}) {
  const found: Battery[] = [];
  for await (const slice of inSlices(entries)) found.push(...slice.flatMap((entry) => batteryOf(entry, sees) ?? []));
  found.sort((a, b) => a.charge - b.charge || (a.device < b.device ? -1 : 1));
  return { total: found.length, batteries: found.slice(offset, offset + limit) };
}

export function batteryOf(entry: DeviceEntry, sees: Sees = () => true): Battery | undefined {
  const { device, meta, lastSeenMs } = entry;
  const fields = Object.entries(entry.metrics).flatMap(([metric, value]) => {
    const gauge = sees(device, metric) ? gaugeOf(metric, entry) : undefined;
    const charge = value === null ? undefined : gauge?.charge(value);
    if (charge === undefined) return [];
    const isPercent = gauge?.kind === 'percent' && charge === value && entry.units?.[metric] !== '';
    return { metric, charge, isPercent, isLow: charge < BATTERY_LOW.limit };
  });
  // Picks a field that shows a low battery first, and then prefers a percentage, since it is more informative than a flag.
  const [lowest] = fields.sort((a, b) => +b.isLow - +a.isLow || +b.isPercent - +a.isPercent || a.charge - b.charge);
  return lowest && { ...lowest, device, label: meta?.name, location: meta?.area, lastSeenMs };
}
