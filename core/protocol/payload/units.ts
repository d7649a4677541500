import { metricOf } from '../metrics.ts';

/** A unit: its spellings separated by spaces, its factor to the dimension's first unit, and an offset added before multiplying. */
type Scale = readonly [spellings: string, factor: number, offset?: number];

// biome-ignore format: one dimension per line
const DIMENSIONS: readonly (readonly Scale[])[] = [
  [['Cel °C ºC ℃ C c degC celsius Celsius', 1], ['°F ºF ℉ F f degF [degF] fahrenheit Fahrenheit', 5 / 9, -32], ['K kelvin', 1, -273.15]],
  [['% %RH %rh %EL RH /100 percent', 1], ['/', 100], ['/1000', 0.1]],
  [['hPa hpa mbar mb', 1], ['Pa pa', 0.01], ['kPa', 10], ['MPa', 1e4], ['bar', 1e3], ['mmHg', 1.33322387415], ['inHg', 33.8638866667], ['psi PSI', 68.9475729317], ['atm', 1013.25]],
  [['lx lux Lux', 1], ['klx klux', 1e3]],
  [['[ppm] ppm', 1], ['[ppb] ppb', 1e-3], ['%', 1e4], ['/', 1e6]],
  [['V v', 1], ['mV', 1e-3], ['kV', 1e3]],
  [['A', 1], ['mA', 1e-3], ['uA µA μA', 1e-6]],
  [['W w', 1], ['mW', 1e-3], ['kW', 1e3], ['MW', 1e6]],
  [['kW.h kWh', 1], ['W.h Wh', 1e-3], ['MWh', 1e3], ['W.min Wmin', 1 / 6e4], ['J Ws', 1 / 3.6e6]],
  [['Hz 1/s', 1], ['kHz', 1e3], ['MHz', 1e6], ['/min 1/min rpm RPM', 1 / 60]],
  [['s sec seconds', 1], ['ms', 1e-3], ['min minutes', 60], ['h hours Hours', 3_600], ['d', 86_400]],
  [['dB[mW] dBm dB', 1], ['dBW', 1, 30]],
  [['m/s', 1], ['km/h', 1 / 3.6], ['mph mi/h', 0.44704], ['kn', 1852 / 3_600], ['ft/s', 0.3048], ['yd/s', 0.9144]],
  [['m', 1], ['mm', 1e-3], ['cm', 0.01], ['km', 1e3], ['in', 0.0254], ['ft', 0.3048]],
  [['ug/m3 µg/m³ μg/m³ µg/m3', 1], ['mg/m3 mg/m³', 1e3], ['kg/m3', 1e9]],
  [['mm/h', 1], ['in/h', 25.4]],
  [['V.A VA', 1], ['kVA', 1e3]],
  [['1', 1], ['/100', 0.01]],
  [['deg °', 1], ['rad', 180 / Math.PI]],
];

const SCALES = DIMENSIONS.map(
  (scales) => new Map(scales.flatMap((scale) => scale[0].split(' ').map((unit) => [unit, scale] as const))),
);
/** Converted values are rounded to this many significant digits, to hide floating-point error. */
const DIGITS = 12;

export function isUnit(text: string): boolean {
  return SCALES.some((scales) => scales.has(text));
}

/** Converts a value to another unit. Returns undefined if the result is not finite. */
export type Converter = (value: number) => number | undefined;

const unchanged: Converter = (value) => value;

/** Converts to the metric's unit. Undefined if the metric is not in the table, or the unit measures something else. */
export function converterOf(metric: string, unit: string): Converter | undefined {
  const target = metricOf(metric);
  if (target === undefined) return undefined;
  if (unit === target.unit || unit === target.symbol || unit === target.senmlUnit) return unchanged;
  for (const scales of SCALES) {
    const [from, to] = [scales.get(unit), scales.get(target.unit)];
    if (from === undefined || to === undefined) continue;
    if (from === to) return unchanged;
    return (value) => {
      const converted = Number((((value + (from[2] ?? 0)) * from[1]) / to[1] - (to[2] ?? 0)).toPrecision(DIGITS));
      return Number.isFinite(converted) ? converted : undefined;
    };
  }
  return undefined;
}

export function convertUnit(metric: string, value: number, unit: string): number | undefined {
  return converterOf(metric, unit)?.(value);
}

/** Converts top-level numbers to the metric table's units, where a conversion exists. */
export function inTableUnits(
  values: Record<string, unknown>,
  units: Record<string, string> = {},
): Record<string, unknown> {
  const converted = { ...values };
  for (const [name, unit] of Object.entries(units)) {
    const value = values[name];
    if (typeof value === 'number') converted[name] = convertUnit(name, value, unit) ?? value;
  }
  return converted;
}
