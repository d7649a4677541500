import { isProbeMarker } from '../../../core/protocol/index.ts';
import { isMeasurement, own, quantityOf } from './quantity.ts';

/*
 * A failed probe often sends a number. Decoding drops those that cannot be true (core/protocol/payload/markers.ts). Others can: a DS18B20
 * powers up with 85 °C, which a boiler also passes. They count as an error only if the reading jumped to them.
 */

/** Full 16-bit registers in hundredths and tenths, and the placeholders of displays and loggers. Each also occurs negated. */
const FULL = [327.67, 327.68, 655.35, 3276.7, 3276.8, 6553.5, 32767, 32768, 65535, 888.8, 999, 999.9, 9999];
const PLACEHOLDERS = FULL.flatMap((value) => [value, -value]);
/** The DS18B20's and its driver's codes, absolute zero, and an open MAX31865, MAX6675 or MAX31855. */
const DRIVERS = [85, -127, -252, -253, -254, -273.15, -242.02, 988.79, 1023.75, 2047.75];
const hundredths = (value: number): number => Math.round(value * 100);
/** In hundredths. A temperature's codes include those that were sent as °F and converted, and 85 °C as °F. */
const CODES: Record<string, Set<number> | undefined> = {
  temperature: new Set([...DRIVERS, 185, ...PLACEHOLDERS.flatMap((each) => [each, (each - 32) / 1.8])].map(hundredths)),
  humidity: new Set([-1, -127, 127.5, 255, ...PLACEHOLDERS].map(hundredths)),
};
/** For any other measurement, only the codes that are unlikely as values. Power, light and signal strength can be any of them. */
const OTHER_CODES = new Set(
  [...PLACEHOLDERS.filter((each) => each < 0 || each % 1 > 0 || each > 1e4), -127, -273.15].map(hundredths),
);
const JUMPY = /power|energy|illuminance|signal/;
/** A temperature that leaps this far, to this close to a code, is that code after rounding or a device's own offset. */
const NEAR_CEL = { leap: 80, within: 2, codes: [...DRIVERS.filter((each) => each !== 85), ...PLACEHOLDERS] };
/** The ends of sensors' ranges, and round placeholders. Ovens and freezers hold these, so only a leap counts: down, or up from air. */
const RANGE_ENDS = new Set(
  [-100, -99.9, -99, -55, -50, -46.85, -45, -40, 125, 127, 127.9, 127.94, 128, 130, 255, 850].map(hundredths),
);
const LEAP = { least: 25, airCelMax: 50 };
/** Most sensors read no higher than this, so in a fire they jump to it and stay there. */
const SATURATED_CEL = 125;
/** A step counts as a jump above this share of the value: 21 °C on the way to 85 °C. */
const JUMP_SHARE = 0.25;

export type Measured = { name: string; convert: (value: number) => number | undefined } | undefined;
const UNNAMED: Measured = { name: '', convert: (value) => value };

/** Like `quantityOf`, but also takes names such as `ds18b20` and `probe1` for temperatures, and covers unknown measurements. */
export function measuredBy(field: string, notes: Parameters<typeof quantityOf>[1]): Measured {
  const found = quantityOf(field, notes);
  if (found !== undefined) return JUMPY.test(found.name) ? undefined : found;
  if (own(notes?.units, field) === undefined && isProbeMarker(field, -127))
    return quantityOf(field, { ...notes, units: { [field]: 'Cel' } });
  return isMeasurement(field, notes ?? {}) ? UNNAMED : undefined;
}

/**
 * A cheap test for the path of every reading: whether a number is, or is close to, a code. It leaves out the open ranges that
 * `isErrorValue` also doubts, such as any temperature below -273 °C, since a sensor that sends hundredths can stay there for days.
 * It also leaves out a saturated sensor's value, which must be able to start an alarm.
 */
export function mayBeErrorValue(measured: Measured, value: number): boolean {
  if (value > 0 ? value < 85 : value < -1 && value > -40) return false;
  const [name = '', code] = [measured?.name, hundredths(value)];
  if (name === 'humidity') return value === 0 || CODES[name]!.has(code);
  if (name !== 'temperature') return OTHER_CODES.has(code) || (name === '' && CODES['temperature']!.has(code));
  return CODES[name]!.has(code) || (RANGE_ENDS.has(code) && value !== SATURATED_CEL) || isNearCode(value);
}

const isNearCode = (cel: number): boolean => NEAR_CEL.codes.some((code) => Math.abs(cel - code) <= NEAR_CEL.within);

/**
 * Whether a field's value looks like a failed probe's. `raw` is that value before calibration. `trusted` is the last value that did not;
 * without one, every error code counts.
 */
export function isErrorValue(measured: Measured, value: number, raw = value, trusted = Number.NaN): boolean {
  if (!measured || Math.abs(value - trusted) <= JUMP_SHARE * Math.abs(value)) return false;
  const [now = 0, sent = 0, before = Number.NaN] = [value, raw, trusted].map((each) => measured.convert(each));
  // After a large correction, the raw value is in another unit: 85 tenths of a degree are no error.
  const isRawAlike = Math.abs(raw - value) < Math.abs(raw) / 4;
  const isIn = (set: Set<number>): boolean => set.has(hundredths(now)) || (isRawAlike && set.has(hundredths(sent)));
  // The air's pressure really is 999.9 hPa at times.
  if (measured.name === 'pressure' && now > 500 && now < 1_100) return false;
  if (isIn(CODES[measured.name] ?? OTHER_CODES)) return true;
  if (measured.name === 'humidity')
    return before > 0 && before <= 100 && (now < -5 || now > before + 100 || (now === 0 && before > LEAP.least));
  if (measured.name !== 'temperature') return false;
  const leap = Math.abs(now - before);
  if (leap > NEAR_CEL.leap && isNearCode(now)) return true;
  // A sensor that has been below absolute zero all along sends other units, such as hundredths.
  if (now <= -273) return before > -100 && leap > LEAP.least;
  return leap > LEAP.least && (now < 0 ? now < before : before <= LEAP.airCelMax) && isIn(RANGE_ENDS);
}
