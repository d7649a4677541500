import { metricOf, PAYLOAD_LIMITS, parseValue, spend } from '../../../protocol/index.ts';
import { asObject, asText, type JsonObject } from '../../decoder.ts';
import { type Field, leavesOf, quantities } from '../../fields.ts';

/* https://www.zigbee2mqtt.io/guide/usage/exposes.html */

const QUANTITIES = quantities({
  local_temperature: ['temperature'],
  illuminance_lux: ['illuminance'],
  soil_moisture: ['moisture'],
  ac_frequency: ['frequency'],
  power_apparent: ['apparent_power'],
});
const COMPETING = /^(?:(?:local_)?temperature|(?:soil_)?moisture)$/;
const OMITTED = /^(last_seen$|update_available$|(update|device)[.-])/;
/** Property names that are usually enums. Enum values are in lower case; those of switches such as `away_mode` are in upper case. */
const ENUM = /^(?:action|click)$|(?:^|_)(?:mode|preset|effect|behaviou?r|memory|actions)(?:_|$)/;
const SETTING = /(?:^|_)(?:setpoint|brightness|color|position|tilt|calibration)(?:[_.]|$)/;
const ACCESS_SET = 0b010;

/** The overrides for a property whose `exposes` entry differs from what its name suggests. */
interface Property extends Pick<Field, 'unit' | 'role'> {
  isText?: boolean;
  isSetting?: true;
}
export type Properties = Record<string, Property>;

export interface StateField extends Field {
  /** Whether the value is a measured number, rather than a setting or a state. */
  isMeasured: boolean;
}

export function propertiesOf(exposes: unknown, prefix = '', depth = 0): [string, Property][] {
  if (!Array.isArray(exposes) || depth >= PAYLOAD_LIMITS.depthMax) return [];
  spend(exposes.length * (40 + prefix.length), 'exposes');
  return exposes.map(asObject).flatMap((expose): [string, Property][] => {
    const key = asText(expose['property']);
    // Recurse into features. A composite has a property that prefixes their names; a light or a thermostat has none.
    if ('features' in expose) return propertiesOf(expose['features'], key ? `${prefix}${key}.` : prefix, depth + 1);
    const property = key === undefined ? {} : propertyOf(prefix + key, expose);
    return Object.keys(property).length === 0 ? [] : [[prefix + key, property]];
  });
}

function propertyOf(source: string, { type, unit, category, access, values, value_on: on }: JsonObject): Property {
  const property: Property = {};
  const assumed = metricOf(source)?.symbol;
  if (type === 'numeric' && typeof unit === 'string' && unit !== '' && unit !== assumed) property.unit = unit;
  // For a metric that is a ratio, use SenML's name for percent, so that the value is converted.
  if (property.unit === '%' && assumed === '') property.unit = '/100';
  if (type === 'numeric' && typeof access === 'number' && access & ACCESS_SET && !SETTING.test(source))
    property.isSetting = true;
  if (category === 'diagnostic' || category === 'config') property.role = 'diagnostic';
  const states: unknown[] = Array.isArray(values) ? values : [on];
  spend(states.length * (4 + source.length / 8), 'exposes');
  // An enum is text if it has values other than numbers and on/off. TOGGLE is ignored, since it is only a command.
  const isText = type === 'enum' && states.some((state) => state !== 'TOGGLE' && isWord(state));
  const isMisread = (state: unknown): boolean => isTextByName(source, state) !== isText && !isWord(state);
  if (states.some((state) => typeof state === 'string' && isMisread(state))) property.isText = isText;
  return property;
}

function isWord(state: unknown): boolean {
  return state === 'none' || typeof parseValue(state) === 'string';
}

function isTextByName(source: string, value: unknown): boolean {
  return (value === 'on' || value === 'off') && ENUM.test(source);
}

export function stateFields(state: JsonObject, properties: Properties = {}): StateField[] {
  return leavesOf(state).flatMap(({ source, value }) => {
    if (OMITTED.test(source)) return [];
    const declared = (Object.hasOwn(properties, source) && properties[source]) || {};
    const { role, unit = source === 'voltage' && isMillivolts(state) ? 'mV' : undefined } = declared;
    // Rename `illuminance` if `illuminance_lux` is present too: before zigbee2mqtt 2, it was the sensor's raw value.
    const isRaw = source === 'illuminance' && 'illuminance_lux' in state;
    const name = isRaw ? 'illuminance_raw' : QUANTITIES.get(source)?.[0];
    const isText = (value !== '' && (declared.isText ?? isTextByName(source, value))) || undefined;
    const isMeasured = typeof value === 'number' && !declared.isSetting && !SETTING.test(source);
    return { source, id: COMPETING.test(source) ? source : undefined, name, value, unit, role, isText, isMeasured };
  });
}

/** Guesses whether `voltage` is a battery's, in mV, rather than the mains', in V. */
function isMillivolts(state: JsonObject): boolean {
  const isBattery = 'battery' in state && !('power' in state || 'current' in state);
  return Number(parseValue(state['voltage'])) >= (isBattery ? 500 : 1_000);
}
