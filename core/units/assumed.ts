/* A unit is assumed if only the metric's name implies it. The owner confirms or corrects it by saying what the device sends. */
import { metricOf } from '../protocol/metrics.ts';
import { converterOf } from '../protocol/payload/units.ts';

/** The other units in which devices often send a quantity, by its stored unit. */
// biome-ignore format: a table
const OTHER_UNITS = new Map([
  ['°C', ['°F', 'K']], ['A', ['mA']], ['V', ['mV']], ['W', ['kW', 'mW']], ['kWh', ['Wh', 'MWh']],
  ['hPa', ['Pa', 'kPa', 'bar', 'psi', 'inHg']], ['m/s', ['km/h', 'mph', 'kn']], ['mm', ['in']], ['mm/h', ['in/h']],
]);

export const otherUnitsOf = (metric: string): string[] => OTHER_UNITS.get(metricOf(metric)?.symbol ?? '') ?? [];

/**
 * The settings for a metric whose device sends it in `unit`. A known metric is converted to its own unit, and any other takes `unit`.
 * Undefined if a known metric cannot be converted from it.
 */
export function sentIn(
  metric: string,
  unit: string,
): { scale?: number | null; offset?: number | null; unit?: string } | undefined {
  const [known, convert] = [metricOf(metric), converterOf(metric, unit)];
  if (known === undefined) return { unit };
  if (convert === undefined) return undefined;
  const offset = convert(0) ?? 0;
  const scale = Number((((convert(1e6) ?? 0) - offset) / 1e6).toPrecision(12));
  if (scale === 1 && offset === 0) return { unit: known.symbol || unit, scale: null, offset: null };
  return { scale, offset: offset || null };
}
