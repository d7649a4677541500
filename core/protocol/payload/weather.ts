import { metricOf } from '../metrics.ts';
import { convertUnit } from './units.ts';
import { isObject, parseValue } from './values.ts';

type Json = Record<string, unknown>;

/*
 * Reads Weather Underground's PWS upload protocol, and Ecowitt's extension of it. Ecowitt's keys and units are those of
 * https://github.com/home-assistant-libs/aioecowitt. The stored names give each field its role: see core/protocol/devices/field-kinds.ts.
 */

/** A key, its stored name, the unit that is sent, and the metric to convert as if the name is not a known one. */
type Row = [key: string, name: string, unit?: string, convertsAs?: string];

// biome-ignore format: a table
const ROWS: Row[] = [
  ['tempf', 'temperature', '°F'], ['temp(\\d+)f', 'temperature_$1', '°F'], ['tempinf|indoortempf', 'indoor.temperature', '°F'],
  ['humidity(\\d+)', 'humidity_$1'], ['humidityin|indoorhumidity', 'indoor.humidity'],
  ['dewptf|dewpointf', 'dew_point', '°F'], ['windchillf', 'wind_chill', '°F', 'temperature'],
  ['(heatindex)f|(w?bgt)', '$1$2', '°F', 'temperature'], ['vpd', 'vpd', 'inHg', 'pressure'],
  ['baromin|baromrelin', 'pressure', 'inHg'], ['baromabsin|absbaromin', 'absolute.pressure', 'inHg'],
  ['windspeedmph', 'wind_speed', 'mph'], ['windgustmph', 'wind_gust', 'mph'], ['winddir', 'wind_direction'],
  ['windspdmph_(avg\\d+m)', 'wind_speed_$1', 'mph', 'wind_speed'], ['winddir_(avg\\d+m)', 'wind_direction_$1', '°'],
  ['windgustmph_(\\d+m)', 'wind_gust_$1', 'mph', 'wind_gust'], ['windgustdir(_\\d+m)?', 'wind_gust_direction$1', '°'],
  ['maxdailygust', 'wind_gust_daily_max', 'mph', 'wind_gust'],
  // Totals since a reset are counters. The sums of the last hour and day are not, since they fall gradually.
  ['totalrainin', 'rain', 'in'], ['(event|daily|weekly|monthly|yearly)rainin', '$1.rain', 'in'], ['rainratein', 'rain_rate', 'in/h'],
  ['(?:hourly)?rainin', 'rain_last_hour', 'in', 'rain'], ['last24hrainin', 'rain_last_24h', 'in', 'rain'],
  ['erain_piezo', 'piezo.event.rain', 'in'], ['drain_piezo', 'piezo.daily.rain', 'in'], ['wrain_piezo', 'piezo.weekly.rain', 'in'],
  ['mrain_piezo', 'piezo.monthly.rain', 'in'], ['yrain_piezo', 'piezo.yearly.rain', 'in'], ['rrain_piezo', 'piezo.rain_rate', 'in/h'],
  ['hrain_piezo', 'piezo.rain_last_hour', 'in', 'rain'], ['last24hrain_piezo', 'piezo.rain_last_24h', 'in', 'rain'],
  ['srain_piezo', 'piezo.raining'], ['solarradiation', 'solar_radiation', 'W/m²'], ['uv', 'uv_index'],
  ['soilmoisture', 'moisture'], ['(?:soilmoisture|soil_ec_hum)(\\d+)', 'moisture_$1'], ['soiltempf', 'soil.temperature', '°F'],
  ['soiltemp(\\d+)f|soil_ec_temp(\\d+)', 'soil.temperature_$1$2', '°F'], ['tf_ch(\\d+)', 'probe.temperature_$1', '°F'],
  ['leafwetness', 'leaf_wetness', '%'], ['leafwetness(?:_ch)?(\\d+)', 'leaf_wetness_$1', '%'], ['leak_ch(\\d+)', 'leak_$1'],
  ['aqpm2\\.5', 'pm25'], ['aqpm10', 'pm10'], ['pm25_ch(\\d+)', 'pm25_$1'], ['pm25_avg_24h_ch(\\d+)', 'pm25_avg24h_$1', 'µg/m³'],
  ['tf_co2', 'air.temperature', '°F'], ['humi_co2', 'air.humidity'], ['(pm\\d+)_co2', 'air.$1'],
  ['(pm\\d+)_24h_co2', 'air.$1_avg24h', 'µg/m³'], ['co2in', 'indoor.co2'], ['(co2(?:in)?)_24h', '$1_avg24h', 'ppm'],
  ['lightning', 'lightning_distance', 'km'], ['lightning_num', 'lightning_counter'], ['(depth|air)_ch(\\d+)', '$1_$2', 'mm'],
  // A battery is reported as a flag, a level from 0 to 5 (6 on mains power) or a voltage, depending on the sensor.
  ['lowbatt', 'battery_low'], ['batt(\\d+)', 'battery_low_$1'], ['(wh2[456]|wh65)batt', '$1.battery_low'],
  ['(wh57|co2)_?batt', '$1.battery_level'], ['(pm25|leak)batt(\\d+)', '$1.battery_level_$2'], ['tf_batt(\\d+)', 'probe.battery_voltage_$1', 'V'],
  ['(soil|soil_ec|leaf|lds)_?batt(\\d+)', '$1.battery_voltage_$2', 'V'], ['(w[hns]\\d+|console|bgt)_?batt', '$1.battery_voltage', 'V'],
  ['(ws\\d+)cap_volt', '$1.capacitor.battery_voltage', 'V'], ['(ws\\d+)_ver', '$1.version'], ['runtime', 'uptime'],
];
let patterns: RegExp[] | undefined;
/** Keys that describe the station or the request. */
const OMITTED =
  /^(?:passkey|password|id|mac|action|dateutc|realtime|rtfreq|interval|freq|model|stationtype|softwaretype|gain\d+_piezo)$/i;
const NO_VALUE = -9999;

/** Whether a payload is a station's upload, as Ecowitt's gateways also publish it over MQTT. */
export function isStationUpload(json: unknown): json is Json {
  return isObject(json) && ('PASSKEY' in json || ('dateutc' in json && 'tempf' in json));
}

/** An upload as a reading in metric units, without its secrets. */
export function stationReading(sent: Json): Json {
  // Ambient Weather's stations use the same keys, but 1 is a good battery.
  const isAmbient = String(sent['stationtype']).startsWith('AMB');
  const fields = Object.entries(sent).flatMap(([key, raw]) =>
    OMITTED.test(key) ? [] : [fieldOf(key, raw, isAmbient)],
  );
  const date = String(sent['dateutc'] ?? '').trim() || 'now';
  const ts = /^\d+$|:.*[Z+-]/.test(date) ? date : `${date}Z`;
  return { ...Object.fromEntries(fields), ...(!/^now$/i.test(date) && { ts }) };
}

/**
 * Reads an upload that arrived as a message. Its keys are also stored as they were sent for a device that already has them
 * among its `fields`. They replace the reading if a rule's `options` name them. The keys in `kept` name the device.
 */
export function fromStation(sent: Json, fields: string[], options: string[] = [], kept: string[] = []): Json {
  const reading = stationReading(sent);
  const isRenamed = (name: string): boolean => Object.hasOwn(sent, name) && !Object.hasOwn(reading, name);
  const hasAny = (names: string[]): boolean => names.some((name) => isRenamed(name.slice(name.lastIndexOf('.') + 1)));
  const isAsSent = hasAny(options) || hasAny(fields);
  const others = Object.entries(sent).filter(
    ([key]) => kept.includes(key) || (isAsSent && !/^pass(?:key|word)$/i.test(key)),
  );
  return { ...(!hasAny(options) && reading), ...Object.fromEntries(others) };
}

function fieldOf(key: string, raw: unknown, isAmbient: boolean): [name: string, value: unknown] {
  if (typeof raw === 'object') return [key, raw];
  patterns ??= ROWS.map(([each]) => new RegExp(`^(?:${each})$`, 'i'));
  const at = isAmbient && key.includes('batt') ? -1 : patterns.findIndex((each) => each.test(key));
  const [pattern, [, template, unit, convertsAs] = []] = [patterns[at], ROWS[at]];
  const name = pattern && template ? key.toLowerCase().replace(pattern, template) : key;
  // Some stations pad numbers with zeros, which parseValue would take for an identifier.
  const value = parseValue(String(raw).replace(/^0+(?=\d)/, ''));
  if (typeof value !== 'number') return [name, value];
  if (value === NO_VALUE) return [name, null];
  const metric = convertsAs ?? name;
  const converted = unit === undefined ? value : (convertUnit(metric, value, unit) ?? value);
  return [name, unit === undefined ? value : { value: converted, unit: metricOf(metric)?.symbol ?? unit }];
}
