import { convertUnit, isConvertible, type MetricValue, metricOf } from '../../../../core/protocol/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import {
  BATTERY_STEPS,
  fixedUnit,
  isInVolts,
  isUnscaledBattery,
  own,
  quantityOf,
  wordsOf,
} from '../../../devices/registry/quantity.ts';
import { comparable } from './comparison.ts';

/* Puts a battery's percentage, flag, level, word or voltage on one scale, so that `battery low` is an ordinary comparison. */

export const BATTERY_LOW = { metric: 'battery low', limit: 20, hysteresis: 10 };

export interface Gauge {
  kind: 'flag' | 'level' | 'percent' | 'voltage';
  /** Converts a field's value to a charge from 0 (empty) to 100 (full). Undefined for a value that says nothing about the charge. */
  charge: (value: MetricValue) => number | undefined;
}

type Notes = Partial<Pick<DeviceEntry, 'metrics' | 'units' | 'roles' | 'settings' | 'labels' | 'input' | 'batteries'>>;

const named = (pattern: string): RegExp =>
  new RegExp(`(?:^|_)(?:${pattern.replaceAll('BAT', 'bat(?:t|tery)?')})(?:_?\\d+)?$`);
/** Names of flags for which 1 means a low battery. Of Ambient Weather's sensors, only the leak and lightning ones use such a flag. */
const LOW_FLAG = named('BAT_?(?:low|alert|alarm|warning|critical|empty)|(?:low|replace)_?BAT|batleak|batt_lightning');
const OK_FLAG = named('BAT_?(?:ok|good)|batt(?:out|in|rain|r|sm|_25|_25in|_co2|_lw|_cellgateway|\\d)');
const VOLTAGE = named('BAT_?(?:m?v|volts?|voltage(?:_m?v)?)|v_?BAT');
const PLAIN = named('BAT(?:_?(?:level|percent|percentage|pct))?');
const STATE = named('BAT_?(?:state|status)');
const LOW_WORD = /^(?:(?:very|ultra).?)?low|^(?:critical|empty|replace|bad|dead)/;
const OK_WORD = /^(?:ok|good|normal|middle|medium|high|full)/;
/** Voltage ranges by battery type, with their low and good levels: one 1.5 V cell; two such cells or a lithium primary; 12 V lead-acid. */
const CELLS = [
  { from: 0, to: 1.9, low: 1.2, good: 1.4 },
  { from: 1.9, to: 4.5, low: 2.5, good: 2.8 },
  { from: 10, to: 15, low: 11.8, good: 12.4 },
];
const LITHIUM_ION = { low: 3.4, good: 3.6 };
const LITHIUM = { low: 3.1, good: 3.3 };
/** The decoders whose plain `voltage` or `vdd` field may be a battery's, each with the lowest voltage that is taken for a battery's. */
const BARE_VOLTS_MIN = { ttn: 1.9, chirpstack: 1.9, zigbee2mqtt: 1.9, rtl_433: 0.5 };
const BARE_VOLTS_MAX = 4.5;

export function isLithiumIon(field: string, { batteries, labels }: Notes): boolean {
  return own(batteries, field) === 'lithium-ion' || /\bli(?:thium)?.?(?:ion|po)/i.test(own(labels, field) ?? '');
}

/** The highest level of a battery that counts in bars. */
const BARS_MAX = 6;

const sensorOf = (name: string): string => name.replace(/[^.\d]*(\d*)$/, '$1');
const voltsOf = (value: number): number => (value > 500 ? value / 1_000 : value);

function gauge(kind: Gauge['kind'], ofNumber: (value: number, isBoolean: boolean) => number | undefined): Gauge {
  const charge = (raw: MetricValue): number | undefined => {
    const value = comparable(raw) ?? '';
    if (typeof value === 'number') return ofNumber(value, typeof raw === 'boolean');
    return LOW_WORD.test(value) ? 0 : OK_WORD.test(value) ? 100 : undefined;
  };
  return { kind, charge };
}

function classify(field: string, notes: Notes): Gauge | undefined {
  const lowFlag = gauge('flag', (value) => (value === 0 ? 100 : 0));
  const ofVolts = (volts: number): number | undefined => {
    const byRange = CELLS.find(({ from, to }) => volts >= from && volts < to);
    const isLithium = own(notes.batteries, field) === 'lithium' && byRange === CELLS[1];
    const cell = isLithiumIon(field, notes) ? LITHIUM_ION : isLithium ? LITHIUM : byRange;
    return cell && (volts <= cell.low ? 0 : volts < cell.good ? BATTERY_LOW.limit : 100);
  };
  const [label = '', unit] = [own(notes.labels, field), fixedUnit(field, notes)];
  // A label ending in "battery low" marks a low-battery flag. It comes from Home Assistant discovery or from a user.
  if (/battery low$/i.test(label)) return lowFlag;
  const scale = convertUnit('voltage', 1, unit ?? metricOf(field)?.unit ?? '');
  const voltage = gauge('voltage', (value) => ofVolts(scale === undefined ? voltsOf(value) : value * scale));
  if (scale !== undefined && /battery(?: voltage)?$/i.test(label)) return voltage;
  const isZigbee = notes.input === 'tasmota' && own(notes.metrics, 'linkquality') !== undefined;
  const input = isZigbee ? 'zigbee2mqtt' : (notes.input ?? '');
  const voltsMin = /^(?:voltage|vdd)$/.test(field) ? own(BARE_VOLTS_MIN, input) : undefined;
  if (voltsMin !== undefined)
    return gauge('voltage', (value) => {
      const volts = field === 'vdd' ? voltsOf(value) : value;
      return volts > voltsMin && volts < BARE_VOLTS_MAX ? ofVolts(volts) : undefined;
    });
  if (!/bat/i.test(field) || field.includes('capacitor')) return undefined;
  const words = wordsOf(field).replace(/m_v$/, 'mv');
  if (VOLTAGE.test(words) || (scale !== undefined && PLAIN.test(words))) return voltage;
  if (LOW_FLAG.test(words)) return lowFlag;
  // rtl_433's `battery_ok` may be a fraction.
  if (OK_FLAG.test(words) && unit !== '%') return gauge('flag', (value) => (value <= 1 ? value * 100 : undefined));
  if (BATTERY_STEPS.test(field)) return gauge('level', (value) => (value <= 1 ? 0 : 100));
  if (unit && isConvertible(unit) && convertUnit('battery', 1, unit) === undefined) return undefined;
  const isPercent = unit === '%' || quantityOf(field, notes)?.name === 'battery';
  if (!PLAIN.test(words) && !STATE.test(words) && quantityOf(field, notes)?.name !== 'battery') return undefined;
  return gauge('percent', (value, isBoolean) => {
    // A boolean is true when the battery is low, as in Home Assistant. Flags such as `on_battery` say nothing about the charge.
    if (isBoolean)
      return !(PLAIN.test(words) || STATE.test(words)) || /(?:^|_)(?:on|has|charge|charging)_/.test(words)
        ? undefined
        : 100 - value * 100;
    if (value > 500) return ofVolts(value / 1_000);
    if (value === -1 || (!isPercent && STATE.test(words))) return undefined;
    // Treats a fractional value below 15 as volts, since a field with a vague name such as `bat` may be a 12 V battery's voltage.
    const isLikeVolts =
      value === 3 ? own(notes.batteries, field) !== 'percent' : value < 15 && !Number.isInteger(value);
    const isVolts = isInVolts(field, value, notes) || (!isPercent && isLikeVolts);
    return isVolts ? ofVolts(value) : value;
  });
}

/** A small whole number may count bars, unless the field has been a percentage. The battery's own flag then decides. */
export function mayBeBars(field: string, value: MetricValue, scales: Notes['batteries']): boolean {
  return Number.isInteger(value) && Number(value) <= BARS_MAX && own(scales, field) !== 'percent';
}

/** The low-battery flags that belong to a level without a unit. */
function flagsBeside(field: string, notes: Notes): string[] {
  if (!isUnscaledBattery(field, notes) && (!/level/i.test(field) || own(notes.units, field))) return [];
  return Object.keys(notes.metrics ?? {}).filter(
    (name) => sensorOf(name) === sensorOf(field) && classify(name, notes)?.kind === 'flag',
  );
}

export function countsBars(field: string, notes: Notes = {}): boolean {
  return mayBeBars(field, own(notes.metrics, field) ?? '', notes.batteries) && flagsBeside(field, notes).length > 0;
}

/** Whether a level may count bars, and its flag says that the battery is good. `any battery` then counts it as full. */
export function isFlaggedGood(field: string, value: MetricValue, notes: Notes = {}): boolean {
  const flags = mayBeBars(field, value, notes.batteries) ? flagsBeside(field, notes) : [];
  return flags.length > 0 && flags.every((name) => classify(name, notes)?.charge(notes.metrics?.[name] ?? '') === 100);
}

/**
 * The gauge that converts a field's values to a battery charge, if any. The voltage at which a battery is low is only an estimate, so a
 * voltage field is ignored if the same battery also reports a percentage, level or flag.
 */
export function gaugeOf(field: string, notes: Notes = {}): Gauge | undefined {
  const found = classify(field, notes);
  if (found?.kind === 'percent' && flagsBeside(field, notes).length > 0)
    return {
      ...found,
      charge: (value) => (mayBeBars(field, value, notes.batteries) ? undefined : found.charge(value)),
    };
  if (found?.kind !== 'voltage') return found;
  // On a device that reports power, such as a plug or a meter, `voltage` is the mains voltage rather than a battery's.
  if (field === 'voltage' && own(notes.metrics, 'power') !== undefined && !own(notes.labels, field)) return undefined;
  const isBetter = ([name, value]: [string, MetricValue | null]): boolean => {
    const other = sensorOf(name) === sensorOf(field) ? classify(name, notes) : undefined;
    return other?.kind !== 'voltage' && typeof value !== 'string' && other?.charge(value ?? '') !== undefined;
  };
  return Object.entries(notes.metrics ?? {}).some(isBetter) ? undefined : found;
}
