import { METRICS, metricOf } from '../metrics.ts';
import { addIssue } from './fields.ts';
import type { NormalReading } from './types.ts';
import { convertUnit } from './units.ts';

/*
 * A marker is a sentinel value that means a temperature probe is unplugged. Drivers report -127 °C, which is -196.6 °F, for a DS18B20 that
 * does not respond, and many firmwares pass that on as a measurement.
 */

/** The highest values of a 16-bit register, in tenths. No probe survives such a temperature. */
const FULL = [3276.7, 3276.8, 6553.5];
/** That value, absolute zero, the lowest values of a 16-bit register, and loggers' placeholders. */
const SENT_AS_CEL = [-127, -273.15, -327.67, -327.68, -3276.7, -3276.8, -32767, -32768, -999, -999.9, -9999, ...FULL];
/** The unplugged-probe values as devices send them, also in °F and in whole °F. */
const SENT = [...SENT_AS_CEL, -196.6, -197, -459.67];
const CONVERTED = SENT.map((value) => ((value - 32) * 5) / 9);
/** How far a value may differ from a marker and still match, to allow for rounding to a 32-bit float. */
const TOLERANCE = 2e-4;
/** No marker lies between these, so that most values skip the other checks. */
const PLAIN = { above: -88, below: 3_276 };
/** A calibration scale below this means that the device sends fractions of a degree, so that -127 is a freezer's -12.7 °C. */
const SCALE_MIN = 0.5;
const TEMPERATURE = /(?<!at)temp|tmp|ds18|dallas|(?:probe|(?:^|[._])t[cf]?)[\d._]*$|^t[cf]?\d*[._]/i;
/**
 * Matches the names of quantities for which -127 is a valid value. It excludes false matches of TEMPERATURE, such as `power_t1`, where `t1`
 * is a tariff.
 */
const OTHER_QUANTITY =
  /rssi|rsrp|dbm|signal|power|watt|current|volt|energy|offset|(?:^|[._])(?:raw|mv|orp|[pqw])(?![a-z])/i;
/** A name that ends like this is a temperature whatever comes before, as in `current_temp`. */
const TEMPERATURE_LAST = /(?:temp(?:eratur[ae]?)?|tmp)_?[cf]?[\d._]*$/i;

/** Whether a number, as it was sent, may be the marker of an unplugged probe, such as -127. */
export function isMarkerNumber(value: number): boolean {
  return value <= PLAIN.above ? isAmong(value, SENT) : value >= PLAIN.below && isAmong(value, FULL);
}

function isAmong(value: number, markers: readonly number[]): boolean {
  return markers.some((marker) => Math.abs(value - marker) < TOLERANCE);
}

function isTemperatureName(name: string): boolean {
  return TEMPERATURE_LAST.test(name) || (TEMPERATURE.test(name) && !OTHER_QUANTITY.test(name));
}

/** Whether the value means that a probe is unplugged. `unit` is the one that it was sent in. */
export function isProbeMarker(name: string, value: unknown, unit?: string, isConverted = false): boolean {
  if (typeof value !== 'number' || !(isMarkerNumber(value) || (isConverted && isAmong(value, CONVERTED)))) return false;
  const metric = metricOf(name);
  const zeroCel = unit === undefined ? undefined : convertUnit('temperature', 0, unit);
  const isNamed = metric ? metric.unit === 'Cel' : isTemperatureName(name);
  if (unit === undefined ? !isNamed : zeroCel === undefined) return false;
  // 0 K is stored, since cached decoding plans look only at the number that was sent. Rules still take it for an error value.
  if (isConverted && zeroCel !== undefined && zeroCel < -273) return false;
  // If the unit is stated as °C, -196.6 is a real temperature, that of liquid nitrogen.
  return isAmong(value, zeroCel === 0 ? SENT_AS_CEL : isConverted ? CONVERTED : SENT);
}

/** Whether a calibration's scale is so small that a raw -127 is a real temperature (-12.7 °C at 0.1), and not an unplugged probe. */
export function rescalesMarker(scale = 1): boolean {
  return Math.abs(scale) < SCALE_MIN;
}

/** Marks each field that holds an unplugged-probe value as unavailable, keeps the value as raw, and records why. Skips the fields for which `isKept` is true. */
export function removeMarkers(reading: NormalReading, isKept: (field: string) => boolean | undefined): void {
  const { metrics, units, convertedFrom } = reading;
  for (const field in metrics) {
    const from = convertedFrom?.[field];
    if (!isProbeMarker(field, metrics[field], from ?? units?.[field], from !== undefined) || isKept(field)) continue;
    const sent = from === undefined ? metrics[field] : 'such as -127 °C';
    reading.raws = { ...reading.raws, [field]: metrics[field] as number };
    delete metrics[field];
    delete reading.texts?.[field];
    reading.unavailable = [...(reading.unavailable ?? []), field];
    reading.isCanonical = false;
    addIssue(reading, field, `is unavailable: it sent an unplugged probe's error value (${sent}), so check the wiring`);
  }
}

/** Whether the field is a relative humidity. */
export function isHumidity(name: string): boolean {
  if (/(?:abs(?:olute)?|specific)[._]?humidity/i.test(name)) return false;
  return metricOf(name.toLowerCase()) === METRICS.humidity || /humidity$/i.test(name);
}

/** Keeps a calibrated humidity within 0 to 100%. NaN if it is so far outside that the sensor or the calibration is faulty. */
export function limitHumidity(raw: number, calibrated: number): number {
  const limited = Math.min(100, Math.max(0, calibrated));
  const excessMax = raw >= 0 && raw <= 100 ? 50 : 10;
  return Math.abs(calibrated - limited) <= excessMax ? limited : Number.NaN;
}
