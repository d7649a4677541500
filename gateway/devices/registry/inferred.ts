import { guessedKindOf, metricOf, statedKindOf } from '../../../core/protocol/index.ts';
import { guessesUnits, isGuessDoubtful, unitChoices } from '../../../core/protocol/units/assumed.ts';
import { isBareBattery } from '../../series/index.ts';
import type { DeviceEntry } from './live-device.ts';
import { isInVolts, namedUnit, own, STATED } from './quantity.ts';

/** What a gateway has noted of a device's known metrics: those that came with a unit, and those that did not fit another metric. */
type Evidence = Record<'stated' | 'misfits', readonly string[]>;

/**
 * Adds the units that names and battery values imply, and the counters that units imply. It also lists the guessed units, and gives the
 * doubtful ones the unit ''. Nothing of this is stored.
 */
export function withInferred(entry: DeviceEntry, evidence: Evidence = { stated: [], misfits: [] }): DeviceEntry {
  const units: Record<string, string> = {};
  const roles: DeviceEntry['roles'] = {};
  const [guessed, sums]: [string[], string[]] = [[], []];
  const input = guessingInput(entry);
  for (const [metric, value] of Object.entries(entry.metrics)) {
    if (typeof (value ?? 0) !== 'number') continue;
    const stated = own(entry.units, metric);
    const named = namedUnit(metric, entry);
    const { unit: set, scale, offset, formula } = own(entry.settings, metric) ?? {};
    const isOpen = (stated ?? set ?? scale ?? offset ?? formula) === undefined && !evidence.stated.includes(metric);
    const isGuess = isOpen && input !== undefined && named === undefined;
    const isUnknown =
      isGuess &&
      (evidence.misfits.includes(metric) ||
        isGuessDoubtful(metric, entry.metrics, input, own(entry.batteries, metric)));
    if (isUnknown || (isOpen && named) || (isGuess && !isBareBattery(metric) && unitChoices(metric).length > 1))
      guessed.push(metric);
    if (isSumOfFlows(metric, entry)) sums.push(metric);
    const unit = stated ?? (isUnknown ? '' : (voltsOf(metric, entry) ?? named));
    if (unit === undefined) continue;
    if (stated === undefined) units[metric] = unit;
    const hasRole = (own(entry.roles, metric) ?? own(entry.kinds, metric)) !== undefined;
    if (!hasRole && guessedKindOf(metric, unit) !== 'measurement') roles[metric] = 'counter';
  }
  if (guessed.length > 0) entry = { ...entry, guessedUnits: guessed };
  if (sums.length === 0 && Object.keys({ ...units, ...roles }).length === 0) return entry;
  const stated = { units: entry.units ?? {}, roles: entry.roles ?? {}, kinds: entry.kinds ?? {} };
  const inferred = { ...entry, units: { ...stated.units, ...units }, roles: { ...stated.roles, ...roles } };
  for (const metric of sums) {
    inferred.kinds = { ...inferred.kinds, [metric]: 'measurement' };
    delete inferred.roles[metric];
  }
  return { ...inferred, [STATED]: stated };
}

/** The device's input, unless that knows the units. A device that describes itself on Lattice's topics uses the metric table's. */
function guessingInput({ input = 'lattice', meta }: DeviceEntry): string | undefined {
  if (meta?.poll) return /^https?:/i.test(meta.poll.source) ? 'poll' : undefined;
  if (input === 'lattice' && (meta?.manufacturer ?? 'unknown') !== 'unknown') return undefined;
  return guessesUnits(input) ? input : undefined;
}

function voltsOf(metric: string, entry: DeviceEntry): string | undefined {
  const value = entry.metrics[metric];
  return isInVolts(metric, value, entry) ? (Number(value) > 500 ? 'mV' : 'V') : undefined;
}

/**
 * Whether a metric is a meter's `energy` beside its `energy_import` and `energy_export`. Meters add the two or subtract them, as they are set
 * up, so that total is no consumption. The owner's kind, or a declared `net`, overrides this.
 */
export function isSumOfFlows(metric: string, entry: DeviceEntry): boolean {
  if (!metric.endsWith('energy') || !guessesUnits(entry.input) || own(entry.kinds, metric) === 'net') return false;
  const hasFlows = ['import', 'export'].every((flow) => Object.hasOwn(entry.metrics, `${metric}_${flow}`));
  return hasFlows && statedKindOf(metric, own(entry.settings, metric)) === undefined;
}

export const sumRefusal = (device: string, metric: string): string =>
  `${device}:${metric} includes the energy that is exported. Use ${metric}_import and ${metric}_export, or first set its kind.`;

/**
 * The entry for Prometheus and Home Assistant, where a new unit or kind would end an existing series. Of what was inferred, it keeps
 * only the volts of `battery`, which would otherwise be a wrong percentage.
 */
export function asExported<Entry extends DeviceEntry>(entry: Entry): Entry {
  const stated = entry[STATED];
  if (stated === undefined) return entry;
  const inferred = Object.keys(entry.units ?? {}).map((metric) => [metric, metricOf(metric) && voltsOf(metric, entry)]);
  return {
    ...entry,
    ...stated,
    units: { ...stated.units, ...Object.fromEntries(inferred.filter(([, unit]) => unit)) },
  };
}
