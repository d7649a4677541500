import type { Device } from '../../core/operations/device-view.ts';
import { metricOf } from '../../core/protocol/index.ts';

/** Rounds the long fraction that a unit conversion leaves, such as 21.1666666667. A value of up to 9 digits stays exact. */
export function shortened<Value>(value: Value): Value | number {
  if (typeof value !== 'number' || Number(value.toPrecision(9)) === value) return value;
  return Number(Math.abs(value) < 1 ? value.toPrecision(4) : value.toFixed(3));
}

export function valueRows({
  metrics,
  units = {},
  roles = {},
}: Pick<Device, 'metrics' | 'units' | 'roles'>): string[][] {
  const events = Object.keys(roles).filter((name) => roles[name] === 'event' && !Object.hasOwn(metrics, name));
  const rows = Object.entries(metrics).map(([name, value]) => {
    const unit = Object.hasOwn(units, name) ? units[name] : typeof value === 'number' && metricOf(name)?.symbol;
    const text = unit ? `${JSON.stringify(shortened(value))} ${unit}` : JSON.stringify(value);
    return [name, value === null ? 'unavailable' : text, (Object.hasOwn(roles, name) && roles[name]) || ''];
  });
  return [...rows, ...events.map((name) => [name, '–', 'event'])];
}
