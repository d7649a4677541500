import { metricOf } from '../metrics.ts';
import type { StatedValues, Values } from '../reading.ts';
import { DECLARE_KEY, type Declared } from './declared.ts';
import { UNIT_SUFFIX } from './stated-units.ts';
import type { NormalReading } from './types.ts';

/** What must accompany the values of a normalised reading, so that a gateway's second normalisation changes nothing. */
export function declarationOf({ metrics, units, roles, convertedFrom = {} }: NormalReading): Declared | undefined {
  // A pressure without a unit would be checked as air pressure.
  const pressures = Object.keys(convertedFrom).filter((name) => metricOf(name)?.unit === 'hPa');
  const stated = { ...units, ...Object.fromEntries(pressures.map((name) => [name, 'hPa'])) };
  // Without a declaration, a key such as `unit` would convert a value again.
  const isNeeded =
    Object.keys(stated).length > 0 || roles || Object.keys(metrics).some((name) => UNIT_SUFFIX.test(name));
  return isNeeded ? { units: stated, roles } : undefined;
}

export function declaring(values: Values, declared: Declared | undefined): StatedValues {
  return declared === undefined ? values : { ...values, [DECLARE_KEY]: declared };
}
