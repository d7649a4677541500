import { Cache } from '../../base/structures/cache.ts';
import { METRICS, type MetricName, metricOf } from '../metrics.ts';
import type { FieldIssue, FieldRole, NormalReading } from '../payload/types.ts';

export type Range = readonly [min: number, max: number];

/** Plausible value ranges, wide enough for any working sensor. A value outside is usually in another unit, or an error code. */
const RANGES = new Map<unknown, Range>(
  (
    [
      [['temperature'], -273.15, 2_000],
      [['dew_point', 'device_temperature', 'board_temperature', 'cpu_temperature'], -150, 250],
      [['humidity', 'moisture', 'battery'], -10, 150],
      [['pressure'], 200, 2_000],
      [['illuminance', 'co2', 'pm1', 'pm25', 'pm4', 'pm10'], -100, 1e6],
      [['power_factor'], -1.5, 1.5],
      [['uv_index'], -1, 50],
      [['wind_speed', 'wind_gust'], -1, 150],
      [['wind_direction'], -360, 720],
      [['signal_strength'], -200, 50],
    ] satisfies [MetricName[], number, number][]
  ).flatMap(([names, min, max]) => names.map((name) => [METRICS[name], [min, max]] as const)),
);

/** A metric's plausible range, in its own unit. A pressure with a stated unit has none, since it may be a boiler's or a tyre's. */
export function physicalRange(name: string, isUnitStated: boolean): Range | undefined {
  const metric = metricOf(name);
  return isUnitStated && metric === METRICS.pressure ? undefined : RANGES.get(metric);
}

/** The reading's issues, and one for each value outside its physical range. Such a value is still stored. */
export function issuesWithRanges({ metrics, convertedFrom, issues }: NormalReading): FieldIssue[] | undefined {
  let all = issues;
  for (const field in metrics) {
    const [value, range] = [metrics[field], physicalRange(field, convertedFrom?.[field] !== undefined)];
    if (typeof value !== 'number' || range === undefined || (value >= range[0] && value <= range[1])) continue;
    const expected = `${range[0]} to ${range[1]} ${metricOf(field)?.symbol}`.trim();
    all = [...(all ?? []), { field, reason: `is ${value}, outside ${expected}: check the sensor and its unit` }];
  }
  return all;
}

/** Names of diagnostic fields, matched against the end of a snake-case name without its channel number. */
const DIAGNOSTIC =
  /(?:^|_)(?:(?:free_?)?heap|link_?quality|lqi|rssi|snr|signal_strength|uptime|battery(?:_(?:ok|low|level|voltage))?|vcc|f_cnt|mqtt_count|load(?:_avg|1|5)|(?:ram|fs|memory|disk)_(?:free|used|size)|(?:device|board|cpu|chip|internal)_(?:temperature|temp)|board_voltage|firmware|version)$|^wifi_/;
const COUNTER =
  /(?:^|_)(?:energy(?:_(?:today|total|returned|import|export))?|(?:returned|total)_energy|rain|pulses?|counter)$|^counter_/;

/** The roles that names imply; null for none. Cached, since a device list asks for every metric of every device. */
const namedRoles = new Cache<string, FieldRole | null>(4_096);

/** The role that a field has unless its device declares one. Undefined for a measurement. */
function defaultRole(name: string, value: unknown): FieldRole | undefined {
  let role = namedRoles.get(name);
  if (role === undefined) {
    const words = name
      .replace(/[_.]\d+$/, '')
      .replace(/(?<=[a-z])(?=[A-Z])|[^\p{L}\d]/gu, '_')
      .toLowerCase();
    role = DIAGNOSTIC.test(words) ? 'diagnostic' : COUNTER.test(words) ? 'counter' : null;
    namedRoles.set(name, role);
  }
  if (role !== 'diagnostic' && (typeof value === 'boolean' || typeof value === 'string')) return 'state';
  return role ?? undefined;
}

/** The roles of the fields that are not measurements. */
export function rolesOf(
  values: Record<string, unknown>,
  declared: Record<string, FieldRole> = {},
): Record<string, FieldRole> {
  return Object.fromEntries(
    Object.entries(values).flatMap(([name, value]) => {
      const role = Object.hasOwn(declared, name) ? declared[name] : defaultRole(name, value);
      return role === undefined ? [] : [[name, role]];
    }),
  );
}
