import { guessedKindOf, metricOf } from '../../../core/protocol/index.ts';
import type { DeviceEntry } from './live-device.ts';
import { isInVolts, namedUnit, own, STATED } from './quantity.ts';

/** Adds the units that names and battery values imply, and the counters that units imply. Nothing of this is stored. */
export function withInferred(entry: DeviceEntry): DeviceEntry {
  const units: Record<string, string> = {};
  const roles: DeviceEntry['roles'] = {};
  for (const [metric, value] of Object.entries(entry.metrics)) {
    if (typeof (value ?? 0) !== 'number') continue;
    const stated = own(entry.units, metric);
    const named = namedUnit(metric, entry);
    const unit = stated ?? (isInVolts(metric, value, entry) ? (Number(value) > 500 ? 'mV' : 'V') : named);
    if (unit === undefined) continue;
    if (stated === undefined) units[metric] = unit;
    const isOpen = (own(entry.roles, metric) ?? own(entry.kinds, metric)) === undefined;
    if (isOpen && guessedKindOf(metric, unit) !== 'measurement') roles[metric] = 'counter';
  }
  if (Object.keys({ ...units, ...roles }).length === 0) return entry;
  const stated = { units: entry.units ?? {}, roles: entry.roles ?? {} };
  return { ...entry, units: { ...stated.units, ...units }, roles: { ...stated.roles, ...roles }, [STATED]: stated };
}

/**
 * The entry for Prometheus and Home Assistant, where a new unit or kind would end an existing series. Of what was inferred, it keeps
 * only the volts of `battery`, which would otherwise be a wrong percentage.
 */
export function asExported<Entry extends DeviceEntry>(entry: Entry): Entry {
  const stated = entry[STATED];
  if (stated === undefined) return entry;
  const volts = Object.entries(entry.units ?? {}).filter(([metric]) => metricOf(metric));
  return { ...entry, roles: stated.roles, units: { ...stated.units, ...Object.fromEntries(volts) } };
}
