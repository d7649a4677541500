import type { DeviceSnapshot } from '../../../core/operations/device-view.ts';
import {
  type Converter,
  converterOf,
  METRICS,
  type MetricName,
  type MetricValue,
  rolesOf,
  unitInName,
} from '../../../core/protocol/index.ts';
import type { ValueKind } from '../../../core/protocol/liveness/index.ts';
import { markedUnit } from '../../../core/protocol/units/index.ts';
import { isBareBattery, nextScale } from '../../series/index.ts';

/* Decides which of a device's fields measure a quantity, such as temperature, from their names, units and roles. */

/** The key of an entry's units and roles without the inferred ones. It is a symbol, so that JSON omits it. */
export const STATED: unique symbol = Symbol('stated');

type FieldNotes = Pick<DeviceSnapshot, 'units' | 'batteries' | 'roles' | 'settings' | 'input'> & {
  [STATED]?: Pick<DeviceSnapshot, 'units'>;
};

interface Quantity {
  name: MetricName;
  /** Converts the field's values to the quantity's unit. */
  convert: Converter;
}

const CACHE_MAX = 4_096;
const byName = new Map<string, ReturnType<typeof nameOf>>();
const cache = new Map<string, Quantity | undefined>();

/** Longest first, so that `power_factor` is not taken for a power. */
const QUANTITIES = (Object.keys(METRICS) as MetricName[]).sort((a, b) => b.length - a.length);
const SPELLINGS: Partial<Record<MetricName, string>> = {
  temperature: '[a-z]*temperatures?|temperatur|temp[cfs]?|(?:air|soil|water|room|flow)temp',
  humidity: 'humidity|humid|hum|rh',
  co2: 'e?co2|carbon_dioxide',
  illuminance: 'illuminance|lux',
  dew_point: 'dew(?:_?point)?',
  pm25: 'pm2_?5',
  signal_strength: 'signal_strength|rssi',
};
const word = (pattern: string): RegExp => new RegExp(`(?:^|_)(?:${pattern})(?:_|$)`);
const NAMES = QUANTITIES.map((quantity) => [quantity, word(`(?:${SPELLINGS[quantity] ?? quantity})\\d*`)] as const);
/** Units that identify a quantity, whatever the field's name. */
const UNITS: [MetricName, RegExp][] = [
  ['temperature', /^(?:Cel|[°º][CF]|[℃℉]|\[?deg[CF]\]?|celsius|fahrenheit)$/i],
  ['humidity', /^%RH$/i],
  ['illuminance', /^k?lu?x$/i],
  ['power', /^[mkM]?W$/],
];
/** Words in a field's name that mark it as a setting, a derived value, metadata or a chip's temperature, rather than a measurement. */
const NOT_MEASURED = word(
  'set|setpoint|target|desired|preset|comfort|eco|away|holiday|protection|threshold|limit|alarm|min|max|minimum|maximum|' +
    'offset|calibration|correction|hysteresis|sensitivity|precision|delta|diff|difference|trend|raw|age|error|colou?r|' +
    'absolute|heat_?index|feels|feelslike|wind_?chill|wet_?bulb|apparent(?!_power)|mcu|soc|pcb|(?:cpu|chip|board|color|set|target)temp[a-z]*|' +
    '(?:id|status|count|time|timestamp|ts|interval|resolution|address|pin|channel|seq|ok|quality)$',
);
/** A field with such a name and no unit is a sensor's flag or setting, not a measurement. */
const FLAG = word(
  '(?:flag|state|mode|enabled?|detected|valid|fault|failure|alert|warning|aqi|adc)(?:_?\\d+)?$|outage|behaviou?r|' +
    // Matches settings such as `temp_unit` and `temp_off`, but not measurements such as `temp_unit_2` and `temp_air_off`.
    `(?:${QUANTITIES.join('|')}|temp|display)_(?:units?|on|off)$`,
);
/** The battery of a sensor, as in `co2_batt` and `batt_co2`. */
const BATTERY = word('batt(?:ery)?(?:_(?:level|low|co2))?[_\\d]*$');
const NOT_PERCENT =
  /(?:low|on|replace)_battery|battery\d*_(?:.*_)?(?:low|ok|good|critical|empty|full|present|defect|(?:dis)?charging|m?v|volts?|voltage|current|power|energy|temp(?:erature)?|cycles|type|runtime)\d*(?:_|$)/;
const VOLTAGE = /_(?:m_?v|volts?|voltage)(?:_?\d+)?$/;
/** The decoders that pass on whatever a device calls `battery`, without a unit. */
const UNITLESS_INPUT = /^(?:ttn|chirpstack|esphome|influxdb|lattice|rule)$/;
/** Names of fields that report a momentary event, such as a button press. No message resets them, so their last value is not a state. */
const EVENT = word(
  '(?:actions?|clicks?|events?|button|btn|pressed|(?:long)?push|gesture|scene|trigger|cmd|command|code|(?:rf|ir)_?received)\\d*',
);
const TWO_STATES =
  /(?:^|_)(?:contact|door|window|reed|float|switch|relay|input|open|closed|leak|flood|motion|occupancy|presence|state|mode|full|empty|low)(?:_?\d+)?$/;
const GAUGED = word('(?:level|depth|distance|volume|lit(?:er|re)s|flow|weight|soil|tank|vwc|ph|ec|tds|orp|oxygen)\\d*');
/** Measurements that rest at 0, and what an inverter does not measure. */
const IDLES = word('(?:a?power|watts?|current|flow|illuminance|lux|speed|rate|rain)\\d*');
const NOT_ELECTRIC = /^(?:temperature|humidity|co2|pressure|moisture)$/;
const GENERATED = word('p_?[ad]c|watts?|energy|yield[a-z]*');
const SOLAR = word('pv\\d*|yield[a-z]*|inverter|mppt\\d*|(?:solar|dc)_power|p(?:ower)?_?dc');
/** The decoders of firmware that sends a value only when it changes. */
const ON_CHANGE_INPUT = /^(?:shelly-gen2|zigbee2mqtt|sparkplug|homie)$/;
/** Ecowitt's battery levels, from 0 to 5. */
export const BATTERY_STEPS = /^(?:wh57|co2|pm25|leak)\.battery_level/;
const FAHRENHEIT = /(?:temp_?f|_f|fahrenheit)\d*$|temp_?f_/;

export function isQuantity(name: string): name is MetricName {
  return Object.hasOwn(METRICS, name);
}

/** What a numeric field measures. */
export function quantityOf(field: string, notes: FieldNotes = {}): Quantity | undefined {
  const [fixed, named, role] = [fixedUnit(field, notes), namedUnit(field, notes), own(notes.roles, field)];
  const unit = fixed === named && notes[STATED] ? own(notes[STATED].units, field) : fixed;
  const isComputed = own(notes.settings, field)?.formula !== undefined;
  const key =
    isComputed || role || named || unit !== undefined ? `\0${isComputed}${role}"${unit}"${named}"${field}` : field;
  if (cache.size >= CACHE_MAX) cache.clear();
  if (!cache.has(key)) {
    // A unit in the name converts a field, but does not bring it under existing rules or hide it from them. Only a battery's charge
    // must be a percentage: `battery_capacity_kwh` would always be low.
    const plain = classify(field, unit, role, isComputed);
    const fallback = plain?.name === 'battery' ? undefined : plain;
    cache.set(key, plain && (classify(field, unit ?? named, role, isComputed) ?? fallback));
  }
  const found = cache.get(key);
  if (found?.name !== 'battery') return found;
  // A Shelly on USB power reports -1.
  const isPercent = (value: number): boolean => value !== -1 && !isInVolts(field, value, notes);
  return { ...found, convert: (value) => (isPercent(value) ? found.convert(value) : undefined) };
}

/** The unit of a limit on a metric or on `any QUANTITY`, as `markedUnit` gives it. Without notes, the name decides. */
export function limitUnitOf(metric: string, notes?: FieldNotes): string | undefined {
  const name = metric.replace(/^any (.*)/, (_, quantity: string) => quantity.toLowerCase());
  const marked = markedUnit(name, name === metric ? notes : undefined);
  if (name === metric && own(notes?.units, name) === '') return undefined;
  if (marked !== undefined || notes !== undefined) return marked;
  const quantity = quantityOf(name)?.name;
  return unitInName(name) ?? (quantity && METRICS[quantity].symbol);
}

/** The unit in a field's name, unless a scale may have changed it. */
export function namedUnit(field: string, { settings }: FieldNotes): string | undefined {
  return Math.abs(own(settings, field)?.scale ?? 1) === 1 ? unitInName(field) : undefined;
}

/** A field's unit, unless it is unknown or a battery's inferred one, which its next value may disprove. */
export function fixedUnit(field: string, notes: FieldNotes): string | undefined {
  return own(notes[STATED] && isBareBattery(field) ? notes[STATED].units : notes.units, field) || undefined;
}

/** Whether a field is a battery's, and neither its name, its unit nor its firmware says what its numbers mean. */
export function isUnscaledBattery(field: string, notes: FieldNotes): boolean {
  return isBareBattery(field) && !fixedUnit(field, notes) && UNITLESS_INPUT.test(notes.input ?? 'lattice');
}

/** Whether a battery's value, such as 3.6 without a unit, is a cell's voltage rather than a percentage. */
export function isInVolts(field: string, value: unknown, notes: FieldNotes = {}): boolean {
  if (typeof value !== 'number' || !isUnscaledBattery(field, notes)) return false;
  const scale = nextScale(own(notes.batteries, field), field, value);
  // From 15 on, a fraction may as well be a percentage.
  return scale !== undefined && scale !== 'percent' && (value < 15 || value > 500);
}

function classify(
  field: string,
  stated: string | undefined,
  role: string | undefined,
  isComputed: boolean,
): Quantity | undefined {
  const words = wordsOf(field);
  const namedIn = (text: string): MetricName[] =>
    NAMES.flatMap(([quantity, pattern]) => (pattern.test(text) ? quantity : []));
  // The last part of a path comes first: `temperature_sensor.humidity` is a humidity, and `temperature.inside` a temperature.
  const named = field
    .split('.')
    .toReversed()
    .flatMap((part) => namedIn(wordsOf(part)))
    .concat(namedIn(words))
    .filter((each) => fitsName(each, field, stated));
  const name =
    named.find((each) => each === 'dew_point') ??
    // Ignores a computed field's unit and uses only its name, since a formula in °C may be a temperature difference.
    UNITS.find(
      ([each, pattern]) => !isComputed && pattern.test(stated ?? '') && !named[0]?.endsWith(`_${each}`),
    )?.[0] ??
    named[0];
  if (name === undefined || NOT_MEASURED.test(words)) return undefined;
  // Skips diagnostic fields, unless the quantity itself is a diagnostic, as in `any battery < 20`.
  const isDiagnostic = (each: string): boolean => own(rolesOf({ [each]: 0 }), each) === 'diagnostic';
  if ((role === 'diagnostic' || isDiagnostic(field)) && !isDiagnostic(name)) return undefined;
  const unit = stated ?? (name === 'temperature' && FAHRENHEIT.test(words) ? '°F' : METRICS[name].unit);
  const convert = converterOf(name, unit);
  return convert && { name, convert };
}

/** Whether a field measures the quantity that appears in its name. `batt_co2` does not measure CO2: it is a CO2 sensor's battery. */
function fitsName(quantity: MetricName, field: string, stated: string | undefined): boolean {
  const words = wordsOf(field);
  // A name ending in `.state` is not a flag: Home Assistant nests the measurement itself there, as in `temperature.state`.
  if (stated === undefined && FLAG.test(words) && !field.endsWith('.state')) return false;
  if (quantity === 'battery') return stated === '%' || (!NOT_PERCENT.test(words) && !BATTERY_STEPS.test(field));
  if (stated !== undefined || quantity.endsWith('voltage')) return true;
  return !VOLTAGE.test(words) && !BATTERY.test(words);
}

/** Whether a metric's absence is expected: it is an event, it is marked optional, or the device no longer has it (its formula was deleted, say). */
export function isOptional(entry: Pick<DeviceSnapshot, 'metrics' | 'settings'> | undefined, metric: string): boolean {
  if (entry === undefined) return false;
  return own(entry.settings, metric)?.optional || !Object.hasOwn(entry.metrics, metric) || isEvent(entry, metric);
}

type EventNotes = Pick<FieldNotes, 'roles' | 'settings' | 'input'> & Pick<Partial<DeviceSnapshot>, 'meta'>;

/** Whether a field is an event, even one that has yet to occur. The user's setting comes first, then the device's declaration. */
export function isEvent(notes: EventNotes | undefined, field: string): boolean {
  const kind = own(notes?.settings, field)?.kind ?? own(notes?.meta?.metrics, field)?.kind;
  if (kind !== undefined) return kind === 'event';
  return own(notes?.roles, field) === 'event' || (field === 'action' && notes?.input === 'zigbee2mqtt');
}

/** The fields that a device has reported, and its events that have yet to occur. */
export function fieldsOf(entry: EventNotes & Pick<DeviceSnapshot, 'metrics'>): string[] {
  const isAwaited = (field: string): boolean => !Object.hasOwn(entry.metrics, field) && isEvent(entry, field);
  const named = { action: true, ...entry.roles, ...entry.meta?.metrics };
  return [...Object.keys(entry.metrics), ...Object.keys(named).filter(isAwaited)];
}

/** A device's present values. */
export function withoutEvents({ metrics, roles = {} }: DeviceSnapshot): DeviceSnapshot['metrics'] {
  if (!Object.values(roles).includes('event')) return metrics;
  return Object.fromEntries(Object.entries(metrics).filter(([field]) => own(roles, field) !== 'event'));
}

/** Whether a device reports nothing but events and diagnostics, as a button does. */
export function hasOnlyEvents(entry: DeviceSnapshot): boolean {
  const declared = Object.keys({ ...entry.metrics, ...entry.roles });
  const main = declared.filter((field) => own(entry.roles, field) !== 'diagnostic');
  const isBatteryVoltage = (field: string): boolean => field === 'voltage' && Object.hasOwn(entry.metrics, 'battery');
  const others = main.filter((field) => !isEvent(entry, field));
  return others.length < main.length && others.every(isBatteryVoltage);
}

/** Some firmware clears an event by sending an empty text. */
export const isOccurrence = (value: MetricValue | null): value is MetricValue => value !== null && value !== '';

export const soundsLikeEvent = (field: string): boolean => EVENT.test(wordsOf(field));

/**
 * Whether a field is a state, such as a door contact or a mode. A device may report a state only when it changes, so the last value stays
 * valid while the device is online, whereas a measurement goes stale.
 */
export function isHeldState(field: string, value: MetricValue | null, notes: FieldNotes = {}): boolean {
  // A computed field never counts as a state, since it goes stale with the measurements that its formula reads.
  if (value === null || own(notes.settings, field)?.formula !== undefined) return false;
  if (soundsLikeEvent(field)) return false;
  if (typeof value === 'boolean') return true;
  if (quantityOf(field, notes) !== undefined || own(notes.units, field) !== undefined) return false;
  if (typeof value === 'string' || own(notes.roles, field) === 'state') return true;
  return (value === 0 || value === 1) && TWO_STATES.test(wordsOf(field));
}

export function sendsOnChange(input = ''): boolean {
  return ON_CHANGE_INPUT.test(input);
}

export function isClimate(field: string, notes?: FieldNotes): boolean {
  return /^(?:temperature|humidity|co2)$/.test(quantityOf(field, notes)?.name ?? '');
}

/** Whether a numeric field is a sensor's measurement that its firmware probably sends at intervals. */
export function isSampled(field: string, notes: FieldNotes = {}): boolean {
  if (sendsOnChange(notes.input) || !isMeasurement(field, notes)) return false;
  return quantityOf(field, notes) !== undefined || GAUGED.test(wordsOf(field));
}

/** False for a counter, a diagnostic, a setting, a state or an event. */
export function isMeasurement(field: string, notes: FieldNotes): boolean {
  return own(notes.roles, field) === undefined && nameOf(field).isMeasurement;
}

/** How long the field's latest value can stay unchanged. */
export function valueKindOf(field: string, entry: DeviceSnapshot): ValueKind {
  const value = own(entry.metrics, field) ?? null;
  if (typeof value === 'boolean' || typeof value === 'string') return 'state';
  if (isClimate(field, entry)) return 'continuous';
  if (value === null || /batt/i.test(field) || ((value === 0 || value === 1) && isHeldState(field, value, entry)))
    return 'state';
  const role = own(entry.roles, field);
  const words = wordsOf(field);
  if (role === 'state' || value === 0)
    return role || IDLES.test(words) || !isMeasurement(field, entry) ? 'state' : 'held';
  // Firmware that sends on change also reports settings, such as a lamp's brightness, so only a known measurement counts there.
  const isKnown = !sendsOnChange(entry.input) || quantityOf(field, entry) !== undefined || GAUGED.test(words);
  if (isKnown && isMeasurement(field, entry)) return 'continuous';
  return entry.availability === 'online' ? 'held' : 'level';
}

/** Whether a device may be a solar inverter. One with a temperature or a level among the `fields` read must also have an inverter's metrics. */
export function maySleep(entry: DeviceSnapshot, fields: readonly string[]): boolean {
  const names = Object.keys(entry.metrics).map(wordsOf);
  const measuresPower = Object.keys(entry.metrics).some((field) => quantityOf(field, entry)?.name === 'power');
  if (!measuresPower && !names.some((name) => GENERATED.test(name))) return false;
  return (
    names.some((name) => SOLAR.test(name)) ||
    !fields.some((field) => NOT_ELECTRIC.test(quantityOf(field, entry)?.name ?? '') || GAUGED.test(wordsOf(field)))
  );
}

export const wordsOf = (name: string): string => nameOf(name).words;

/** What a field's name alone says. Cached, since a device list asks for every metric of every device. */
function nameOf(name: string): { words: string; isMeasurement: boolean } {
  if (byName.size >= CACHE_MAX) byName.clear();
  return byName.getOrInsertComputed(name, () => {
    const words = name.replace(/(?<=[a-z])(?=[A-Z])|[^\p{L}\d]+/gu, '_').toLowerCase();
    const isOther = [NOT_MEASURED, FLAG, EVENT, TWO_STATES].some((pattern) => pattern.test(words));
    return { words, isMeasurement: !isOther && !own(rolesOf({ [name]: 0 }), name) };
  });
}

export function own<T>(record: Record<string, T> | undefined, key: string): T | undefined {
  return record !== undefined && Object.hasOwn(record, key) ? record[key] : undefined;
}
