/** A known metric's units and display settings. A metric that is not in the table is still stored, without a unit. */
export interface Metric {
  /** UCUM unit; `1` for a ratio or a count. */
  unit: string;
  label: string;
  /** Symbol for a chart's axis. */
  symbol: string;
  /** The SenML unit (RFC 8428, section 12.1), if one is registered. */
  senmlUnit?: string;
  /** Home Assistant's device_class, if it has one for the quantity in this unit. */
  haDeviceClass?: string;
  /** Home Assistant's unit_of_measurement. Default: `symbol`. */
  haUnit?: string;
  grafanaUnit: string;
  decimals: number;
}

/** A row maker for the metrics that share a unit and a device class. */
const quantity =
  (unit: string, symbol: string, grafanaUnit: string, haDeviceClass: string) =>
  (label: string, decimals: number): Metric => ({ unit, label, symbol, haDeviceClass, grafanaUnit, decimals });

const celsius = quantity('Cel', '°C', 'celsius', 'temperature');
const kilowattHours = quantity('kW.h', 'kWh', 'kwatth', 'energy');
const volts = quantity('V', 'V', 'volt', 'voltage');
const windSpeed = quantity('m/s', 'm/s', 'velocityms', 'wind_speed');
const particulates = (label: string, haDeviceClass: string): Metric => ({
  ...quantity('ug/m3', 'µg/m³', 'conμgm3', haDeviceClass)(label, 1),
  haUnit: 'µg/m³',
});

export const METRICS = {
  temperature: {
    unit: 'Cel',
    label: 'Temperature',
    symbol: '°C',
    senmlUnit: 'Cel',
    haDeviceClass: 'temperature',
    haUnit: '°C',
    grafanaUnit: 'celsius',
    decimals: 1,
  },
  humidity: {
    unit: '%',
    label: 'Relative humidity',
    symbol: '%',
    senmlUnit: '%RH',
    haDeviceClass: 'humidity',
    haUnit: '%',
    grafanaUnit: 'humidity',
    decimals: 1,
  },
  pressure: {
    unit: 'hPa',
    label: 'Air pressure',
    symbol: 'hPa',
    senmlUnit: 'hPa',
    haDeviceClass: 'atmospheric_pressure',
    haUnit: 'hPa',
    grafanaUnit: 'pressurehpa',
    decimals: 1,
  },
  illuminance: {
    unit: 'lx',
    label: 'Illuminance',
    symbol: 'lx',
    senmlUnit: 'lx',
    haDeviceClass: 'illuminance',
    haUnit: 'lx',
    grafanaUnit: 'lux',
    decimals: 0,
  },
  co2: {
    unit: '[ppm]',
    label: 'Carbon dioxide',
    symbol: 'ppm',
    senmlUnit: 'ppm',
    haDeviceClass: 'carbon_dioxide',
    haUnit: 'ppm',
    grafanaUnit: 'ppm',
    decimals: 0,
  },
  pm1: particulates('PM1', 'pm1'),
  pm25: particulates('PM2.5', 'pm25'),
  pm4: particulates('PM4', 'pm4'),
  pm10: particulates('PM10', 'pm10'),
  tvoc: { ...quantity('[ppb]', 'ppb', 'conppb', 'volatile_organic_compounds_parts')('Total VOC', 0), haUnit: 'ppb' },
  gas_resistance: { unit: 'Ohm', label: 'Gas resistance', symbol: 'Ω', haUnit: 'Ω', grafanaUnit: 'ohm', decimals: 0 },
  uv_index: { unit: '1', label: 'UV index', symbol: '', grafanaUnit: 'short', decimals: 1 },
  shunt_voltage: { ...volts('Shunt voltage', 3), haUnit: 'V' },
  board_voltage: { ...volts('Board voltage', 2), haUnit: 'V' },
  board_temperature: { ...celsius('Board temperature', 1), haUnit: '°C' },
  battery: {
    unit: '%',
    label: 'Battery',
    symbol: '%',
    senmlUnit: '%EL',
    haDeviceClass: 'battery',
    haUnit: '%',
    grafanaUnit: 'percent',
    decimals: 0,
  },
  voltage: {
    unit: 'V',
    label: 'Voltage',
    symbol: 'V',
    senmlUnit: 'V',
    haDeviceClass: 'voltage',
    haUnit: 'V',
    grafanaUnit: 'volt',
    decimals: 2,
  },
  current: {
    unit: 'A',
    label: 'Current',
    symbol: 'A',
    senmlUnit: 'A',
    haDeviceClass: 'current',
    haUnit: 'A',
    grafanaUnit: 'amp',
    decimals: 2,
  },
  power: {
    unit: 'W',
    label: 'Power',
    symbol: 'W',
    senmlUnit: 'W',
    haDeviceClass: 'power',
    haUnit: 'W',
    grafanaUnit: 'watt',
    decimals: 1,
  },
  energy: kilowattHours('Energy', 3),
  energy_import: kilowattHours('Imported energy', 3),
  energy_export: kilowattHours('Exported energy', 3),
  reactive_power: quantity('var', 'var', 'voltampreact', 'reactive_power')('Reactive power', 1),
  apparent_power: quantity('V.A', 'VA', 'voltamp', 'apparent_power')('Apparent power', 1),
  power_factor: quantity('1', '', 'short', 'power_factor')('Power factor', 2),
  frequency: quantity('Hz', 'Hz', 'hertz', 'frequency')('Frequency', 2),
  dew_point: celsius('Dew point', 1),
  device_temperature: celsius('Device temperature', 1),
  moisture: quantity('%', '%', 'percent', 'moisture')('Moisture', 0),
  wind_speed: windSpeed('Wind speed', 1),
  wind_gust: windSpeed('Wind gust', 1),
  wind_direction: quantity('deg', '°', 'degree', 'wind_direction')('Wind direction', 0),
  rain: quantity('mm', 'mm', 'lengthmm', 'precipitation')('Rain', 1),
  rain_rate: quantity('mm/h', 'mm/h', 'suffix: mm/h', 'precipitation_intensity')('Rain rate', 1),
  fan_speed: { unit: '/min', label: 'Fan speed', symbol: 'rpm', grafanaUnit: 'rotrpm', decimals: 0 },
  cpu_temperature: {
    unit: 'Cel',
    label: 'Processor temperature',
    symbol: '°C',
    senmlUnit: 'Cel',
    haDeviceClass: 'temperature',
    haUnit: '°C',
    grafanaUnit: 'celsius',
    decimals: 1,
  },
  load1: { unit: '1', label: 'Load, 1 min', symbol: '', grafanaUnit: 'short', decimals: 2 },
  load5: { unit: '1', label: 'Load, 5 min', symbol: '', grafanaUnit: 'short', decimals: 2 },
  memory_used: { unit: '%', label: 'Memory in use', symbol: '%', haUnit: '%', grafanaUnit: 'percent', decimals: 1 },
  disk_used: { unit: '%', label: 'Disk in use', symbol: '%', haUnit: '%', grafanaUnit: 'percent', decimals: 1 },
  uptime: {
    unit: 's',
    label: 'Up since',
    symbol: 's',
    senmlUnit: 's',
    haDeviceClass: 'duration',
    haUnit: 's',
    grafanaUnit: 's',
    decimals: 0,
  },
  signal_strength: {
    unit: 'dB[mW]',
    label: 'Signal strength',
    symbol: 'dBm',
    senmlUnit: 'dBm',
    haDeviceClass: 'signal_strength',
    haUnit: 'dBm',
    grafanaUnit: 'dBm',
    decimals: 0,
  },
} as const satisfies Record<string, Metric>;

export type MetricName = keyof typeof METRICS;

/** Letters, digits and underscore, 1 to 64, starting with a letter; what a field of the store may be called. */
const METRIC_NAME = /^[A-Za-z][A-Za-z0-9_]{0,63}$/;

export function isMetricName(text: string): boolean {
  return METRIC_NAME.test(text);
}

/** The numeric-only metrics. The list is fixed, so that extending METRICS does not change how strings and booleans are stored. */
const NUMERIC =
  /^(?:(?:cpu_)?temperature|humidity|pressure|illuminance|co2|battery|voltage|current|power|fan_speed|load[15]|(?:memory|disk)_used|uptime|signal_strength)(?:_\d+)?$/;

/** Whether the metric's field holds only measured numbers. */
export function isNumericMetric(name: string): boolean {
  return NUMERIC.test(name);
}

/** The table's row for a metric, also with a number (`power_2`, `power.0`) or a path (`inside.temperature`). */
export function metricOf(name: string): Metric | undefined {
  const table: Record<string, Metric> = METRICS;
  const kind = Object.hasOwn(table, name) ? name : name.replace(/[_.]\d+$/, '').replace(/^.*[./]/, '');
  return Object.hasOwn(table, kind) ? table[kind] : undefined;
}

/** Like `metricOf`, but undefined for a `battery` that has turned out to be a voltage. */
export function metricIn(name: string, unit: string | undefined): Metric | undefined {
  const metric = metricOf(name);
  return metric === METRICS.battery && (unit === 'V' || unit === 'mV') ? undefined : metric;
}
