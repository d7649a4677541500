/*
 * A known metric's unit is stated by its sender, confirmed by the owner, or else guessed from its name. A guess that may be off by a factor
 * of 1,000, or that the values contradict, counts as unknown. A device's entry lists such a metric with the unit ''.
 */
import { LatticeError } from '../../base/errors/index.ts';
import { physicalRange } from '../devices/field-kinds.ts';
import type { MetricChange, MetricSetting } from '../devices/metric-settings.ts';
import { metricIn, metricOf } from '../metrics.ts';
import { converterOf, standardUnit } from '../payload/units.ts';
import { type BatteryScale, isBareBattery, nextScale } from './battery-scale.ts';

/** The inputs that pass on other vendors' numbers, whose names promise no unit. */
const FOREIGN = /^(?:ttn|chirpstack|influxdb|rule|sparkplug|homie|poll)$/;
/** By the metric table's symbol, the other units that devices often send. */
const OTHER_UNITS = new Map([
  ['A', ['mA']],
  ['W', ['kW', 'mW']],
  ['VA', ['kVA']],
  ['kWh', ['Wh']],
  ['V', ['mV']],
  ['hPa', ['Pa', 'kPa', 'bar', 'psi', 'inHg']],
  ['°C', ['°F', 'K']],
  ['m/s', ['km/h', 'mph', 'kn']],
  ['mm', ['in']],
  ['mm/h', ['in/h']],
]);
/** No value tells these from a unit that is 1,000 times larger or smaller. */
const THOUSANDFOLD = /^(?:A|W|VA|kWh)$/;
/** Above a household's main fuse and the limit of low voltage, a number is more likely in mA or mV. */
const LIKELY_MAX = { A: 63, V: 1_000 };
/** Volts times amperes exceed the watts by a poor power factor, but not by this much. */
const APPARENT_RATIO_MAX = 300;

/** Whether an input's numbers may lack a unit. The other decoders know their firmware's. */
export const guessesUnits = (input = 'lattice'): boolean => FOREIGN.test(input) || /^(?:lattice|esphome)$/.test(input);

export const isThousandfold = (metric: string): boolean => THOUSANDFOLD.test(metricOf(metric)?.symbol ?? '');

/** The units that a metric may be sent in, the guessed one first. */
export function unitChoices(metric: string): string[] {
  const symbol = metricOf(metric)?.symbol ?? '';
  return isBareBattery(metric) ? ['%', 'V', 'mV'] : [symbol, ...(OTHER_UNITS.get(symbol) ?? [])];
}

/**
 * Whether the guess for a metric without a stated unit is too doubtful to use. `values` are the device's latest. On Lattice's own topics the
 * manual gives the units, so only the values can speak against one.
 */
export function isGuessDoubtful(
  metric: string,
  values: Readonly<Record<string, unknown>>,
  input = 'lattice',
  battery?: BatteryScale,
): boolean {
  const [value, symbol] = [values[metric], metricOf(metric)?.symbol];
  if (isBareBattery(metric) && (nextScale(battery, metric, value) ?? 'percent') !== 'percent') return true;
  if (!symbol) return false;
  if (THOUSANDFOLD.test(symbol) && FOREIGN.test(input)) return true;
  if (typeof value !== 'number') return false;
  if (symbol === 'V') return Math.abs(value) > LIKELY_MAX.V;
  const beside = (name: string): number => Number(values[metric.replace('current', name)]);
  if (symbol === 'A') return isCurrentDoubtful(value, beside('voltage'), beside('power'));
  const [min, max] = physicalRange(metric, false) ?? [value, value];
  return value < min || value > max;
}

/** Whether a current is unlikely to be in amperes. `volts` and `watts` are NaN if the device does not send them. */
export function isCurrentDoubtful(current: number, volts: number, watts: number): boolean {
  const ratio = Math.abs((current * volts) / watts);
  // In standby, a mains filter draws a small current but almost no power.
  return (
    Math.abs(current) >= 1 && (Number.isFinite(ratio) ? ratio > APPARENT_RATIO_MAX : Math.abs(current) > LIKELY_MAX.A)
  );
}

/** The settings for a metric that is sent in `given`. A known metric is converted from it, and any other takes it. Throws USAGE. */
export function sentIn(metric: string, given: string): Pick<MetricChange, 'scale' | 'offset' | 'unit'> {
  const unit = standardUnit(given);
  const [known, convert] = [metricIn(metric, unit), converterOf(metric, unit)];
  if (known === undefined) return { unit };
  if (convert === undefined) throw new LatticeError('USAGE', `${metric} cannot be converted from ${unit}.`);
  const offset = convert(0) || null;
  const scale = Number((((convert(1e6) ?? 0) - (offset ?? 0)) / 1e6).toPrecision(12));
  return scale === 1 && offset === null ? { unit: known.symbol || unit, scale: null, offset } : { scale, offset };
}

/**
 * Keeps the offset of a conversion, as from °F, when a calibration's offset was set over it. An offset that is nearer to 0 than to the
 * conversion's is such a correction, and is added to it.
 */
export function withConversion(metric: string, setting: MetricSetting): MetricSetting {
  const { sentIn: unit, offset = 0 } = setting;
  const converted = (unit && converterOf(metric, standardUnit(unit))?.(0)) || 0;
  return Math.abs(offset) < Math.abs(offset - converted) ? { ...setting, offset: converted + offset } : setting;
}
