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

/** Units that no known metric has, and further spellings. Only `convertBetween` uses them. */
// biome-ignore format: one dimension per line
const OTHER_DIMENSIONS: typeof DIMENSIONS = [
  [['L l liter liters litre litres', 1], ['mL ml', 1e-3], ['hL hl', 100], ['m3 m³ m^3 kL', 1e3], ['gal gallon gallons', 3.785411784], ['ft3 ft³', 28.316846592], ['ccf CCF', 2831.6846592]],
  [['L/h l/h lph', 1], ['L/min l/min lpm', 60], ['L/s l/s', 3_600], ['m3/h m³/h', 1e3], ['m3/s m³/s', 3.6e6], ['gal/min gpm GPM', 227.12470704]],
  [['g', 1], ['mg', 1e-3], ['kg', 1e3], ['t', 1e6], ['lb lbs', 453.59237], ['oz', 28.349523125]],
  [['kWh kwh KWh KWH', 1], ['Wh wh', 1e-3], ['MWh', 1e3], ['kJ', 1 / 3_600], ['MJ', 1 / 3.6], ['GJ', 1e3 / 3.6]],
  [['s sec seconds', 1], ['min minutes', 60], ['h hr hrs hours', 3_600], ['d day days', 86_400]],
  [['B byte bytes', 1], ['kB KB', 1e3], ['MB', 1e6], ['GB', 1e9], ['TB', 1e12], ['KiB', 2 ** 10], ['MiB', 2 ** 20], ['GiB', 2 ** 30], ['TiB', 2 ** 40]],
  [['uS/cm µS/cm μS/cm', 1], ['mS/cm dS/m', 1e3]],
  [['Ah', 1], ['mAh', 1e-3]],
  [['var', 1], ['kvar', 1e3]],
  [['varh', 1], ['kvarh', 1e3]],
];

const ALL_SCALES = [...DIMENSIONS, ...OTHER_DIMENSIONS].map(
  (scales) => new Map(scales.flatMap((scale) => scale[0].split(' ').map((unit) => [unit, scale] as const))),
);
const SCALES = ALL_SCALES.slice(0, DIMENSIONS.length);
/** Converted values are rounded to this many significant digits, to hide floating-point error. */
const DIGITS = 12;

// biome-ignore format: a table
const SPELLINGS = Object.entries({
  '°C': '(?:[°º˚*?]|deg(?:rees?)?|grad)[ _]?c(?:elsius)?|celsius', '°F': '(?:[°º˚*?]|deg(?:rees?)?)[ _]?f(?:ahrenheit)?|fahrenheit',
  '%RH': '% ?(?:r\\.?[hf]\\.?|hr)|rh ?%', '%': 'pct|percent', V: 'volts?', A: 'amps?|amperes?', W: 'watts?', deg: 'deg(?:rees?)?|grad',
  hPa: 'hpa|mbar|millibars?', kPa: 'kpa', inHg: 'in ?hg', mmHg: 'mm ?hg', kW: 'k ?w|kilowatts?', kWh: 'k ?w[ ·⋅.-]?h(?:rs?|s)?|kilowatt.?hours?', Wh: 'w[ ·⋅.-]?h(?:rs?|s)?|watt.?hours?',
  mV: 'millivolts?', mA: 'milliamp(?:ere)?s?', ppm: 'ppm', lx: 'lux',
  'm/s': 'm/s|met(?:er|re)s/sec(?:ond)?|mps', 'km/h': 'km/?hr?|kph', mph: 'mph', kn: 'knots?|kts?', in: 'in|inch(?:es)?', mm: 'mm',
  'mm/h': 'mm/hr?', 'in/h': 'in/hr?', 'ug/m3': '[uμ]g/m\\^?3',
}).map(([unit, spelling]) => ({ unit, pattern: new RegExp(`^(?:${spelling})\\.?$`, 'i') }));
/** A factor with a negative exponent, as in `m⋅s⁻¹` and `ug m-3`, once superscripts are normalized. */
const DIVISOR = /(^|[ ·⋅.*])(\p{L}+)\^?[−-]([123])$/u;
const SPELLED = { countMax: 256, lengthMax: 200 };
const spelled = new Map<string, string>();

/** Returns the unit's standard spelling: `Deg C` becomes `°C`, and `m⋅s⁻¹` becomes `m/s`. Other text only gets Unicode normalization. */
export function standardUnit(text: string): string {
  // Results are cached, because a device or a column repeats a few spellings in every reading.
  const known = isUnit(text) || text.length > SPELLED.lengthMax ? text : spelled.get(text);
  if (known !== undefined) return known;
  const plain = text
    .replace(/[º˚]|^o(?= ?[CF]$)/, '°')
    .normalize('NFKC')
    .trim();
  const symbols = plain
    .replace(DIVISOR, (_, times, unit, power) => `${times ? '' : 1}/${unit}${power === '1' ? '' : power}`)
    .replace(/(?<=W)[ ·⋅*](?=h$)/, '');
  const unit =
    SPELLINGS.find(({ pattern }) => pattern.test(symbols))?.unit ?? (isConvertible(symbols) ? symbols : plain);
  if (spelled.size >= SPELLED.countMax) spelled.clear();
  spelled.set(text, unit);
  return unit;
}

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
  return converterIn(SCALES, standardUnit(unit), target.unit);
}

export const isConvertible = (unit: string): boolean => ALL_SCALES.some((scales) => scales.has(unit));

export function convertBetween(value: number, from: string, to: string): number | undefined {
  return (converterIn(ALL_SCALES, from, to) ?? converterIn(ALL_SCALES, standardUnit(from), standardUnit(to)))?.(value);
}

function converterIn(dimensions: typeof SCALES, unit: string, target: string): Converter | undefined {
  for (const scales of dimensions) {
    const [from, to] = [scales.get(unit), scales.get(target)];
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
