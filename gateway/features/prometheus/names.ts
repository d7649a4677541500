import { convertUnit, METRICS, type MetricName, metricIn } from '../../../core/protocol/index.ts';

/* Prometheus' naming conventions, as `promtool check metrics` applies them: https://prometheus.io/docs/practices/naming/ */

/** Each base unit, a known metric whose unit measures the same, and that unit's size in the base unit. The first match counts. */
const BASE_UNITS: readonly [suffix: string, like: MetricName, factor: number][] = [
  ['celsius', 'temperature', 1],
  ['ratio', 'humidity', 0.01],
  ['ratio', 'co2', 1e-6],
  ['pascals', 'pressure', 100],
  ['lux', 'illuminance', 1],
  ['volts', 'voltage', 1],
  ['amperes', 'current', 1],
  ['watts', 'power', 1],
  ['voltamperes', 'apparent_power', 1],
  ['vars', 'reactive_power', 1],
  ['joules', 'energy', 3.6e6],
  ['ohms', 'gas_resistance', 1],
  ['hertz', 'frequency', 1],
  ['seconds', 'uptime', 1],
  ['meters', 'rain', 1e-3],
  ['meters_per_second', 'wind_speed', 1],
  ['meters_per_second', 'rain_rate', 1e-3 / 3_600],
  ['grams_per_cubic_meter', 'pm25', 1e-6],
  ['degrees', 'wind_direction', 1],
  ['dbm', 'signal_strength', 1],
];
/** Units that no known metric has, or that mean something else outside it: a colour temperature, a signal-to-noise ratio. */
// biome-ignore format: a table
const OTHER_UNITS = new Map<string, readonly [suffix: string, factor: number]>([
  ['', ['', 1]], ['1', ['', 1]], ['K', ['kelvin', 1]], ['dB', ['decibels', 1]], ['B', ['bytes', 1]], ['g', ['grams', 1]],
  ['kg', ['grams', 1e3]], ['m3', ['cubic_meters', 1]], ['m³', ['cubic_meters', 1]], ['L', ['cubic_meters', 1e-3]],
  ['l', ['cubic_meters', 1e-3]],
]);

const PREFIXES = 'pico|nano|micro|milli|centi|deci|deca|hecto|kilo|kibi|mega|mibi|mebi|giga|gibi|tera|tebi|peta|pebi';
const BASE = 'amperes|bytes|celsius|grams|joules|kelvin|meters|metres|seconds|volts';
const NOT_BASE = 'minutes|hours|days|weeks|kelvins|fahrenheit|rankine|inches|yards|miles|bits|calories|pounds|ounces';
/** Words that a name must not contain: abbreviated units, units other than base units, and metric types. */
const FORBIDDEN = new RegExp(
  `^(?:[mun]?s|sec|[kmgtp]?b|[mhd]|(?:${PREFIXES})(?:${BASE})|(?:${PREFIXES})?(?:${NOT_BASE})|counter|gauge|histogram|summary|untyped)$`,
);
const RESERVED_END = /_(?:total|count|sum|bucket)$/;
const KNOWN_NAMES = new Map<unknown, string>(Object.entries(METRICS).map(([name, metric]) => [metric, name]));

export interface Family {
  name: string;
  type: 'gauge' | 'counter';
  help: string;
  /** The unit, if it has no base unit and the value is therefore unchanged. */
  unit?: string | undefined;
  convert: (value: number) => number;
}

/**
 * The family of a device's metric. Several metrics can share one, such as `power_1` and `power_2`, or `pm2.5` and `pm2_5`; the
 * `metric` label tells them apart.
 */
export function familyOf(metric: string, kind: 'gauge' | 'counter' | 'boolean' | 'text', statedUnit = ''): Family {
  const isNumber = kind === 'gauge' || kind === 'counter';
  const known = isNumber ? metricIn(metric, statedUnit) : undefined;
  const unit = isNumber ? (known?.unit ?? statedUnit) : '';
  const base = baseUnitOf(unit);
  const suffix = kind === 'text' ? 'info' : base?.suffix;
  let name = `lattice_sensor_${wordsOf(KNOWN_NAMES.get(known) ?? metric)}`;
  if (kind === 'counter') name = name.replace(/_total$/, '');
  if (suffix && !name.endsWith(`_${suffix}`)) name += `_${suffix}`;
  if (kind === 'counter') name += '_total';
  else if (RESERVED_END.test(name)) name += '_value';
  return {
    name,
    type: kind === 'counter' ? 'counter' : 'gauge',
    help: known?.label ?? 'Latest value of the metric that the label `metric` names',
    unit: base === undefined ? unit : undefined,
    convert: base?.convert ?? ((value) => value),
  };
}

function baseUnitOf(unit: string): (Pick<Family, 'convert'> & { suffix: string }) | undefined {
  // Fifteen digits hide the multiplication's rounding error.
  const scaled = (value: number, factor: number): number =>
    factor === 1 ? value : Number((value * factor).toPrecision(15));
  const other = OTHER_UNITS.get(unit);
  if (other !== undefined) return { suffix: other[0], convert: (value) => scaled(value, other[1]) };
  const found = BASE_UNITS.find(([, like]) => convertUnit(like, 1, unit) !== undefined);
  if (found === undefined) return undefined;
  const [suffix, like, factor] = found;
  return { suffix, convert: (value) => scaled(convertUnit(like, value, unit) ?? Number.NaN, factor) };
}

/** The name in snake case. A forbidden word is joined to the one before it: `runtime_hours` becomes `runtimehours`. */
function wordsOf(metric: string): string {
  const plain = metric.normalize('NFKD').replace(/\p{M}/gu, '');
  const words: string[] = [];
  for (let word of plain
    .replace(/(?<=[a-z])(?=[A-Z])/g, '_')
    .toLowerCase()
    .match(/[a-z0-9]+/g) ?? ['value']) {
    while (FORBIDDEN.test(word)) word = (words.pop() ?? 'value') + word;
    words.push(word);
  }
  return words.join('_');
}
