import { oneLine } from '../../../../core/command/output.ts';
import { METRICS, type Metric, type MetricValue, metricOf } from '../../../../core/protocol/index.ts';
import { RELATIONS } from '../../../../core/units/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { isInVolts, own } from '../../../devices/registry/quantity.ts';
import { countsBars } from './battery.ts';
import { type Check, type Input, isBatteryLow } from './threshold.ts';
import type { Sample } from './verdict.ts';

export type FieldTexts = Pick<DeviceEntry, 'labels' | 'units'> | undefined;

const TABLE: Record<string, Metric> = METRICS;

/** `air.temperature` is "Air temperature", unless it has a label. */
export function metricLabel(metric: string, entry: FieldTexts): string {
  const label = own(entry?.labels, metric) ?? own(TABLE, metric)?.label ?? metric.replace(/[._](?=.)/g, ' ');
  return oneLine(label.charAt(0).toUpperCase() + label.slice(1), 100);
}

/** The symbol of the unit in which a field is compared; empty if there is none. */
export function unitOf(input: Input | undefined, metric: string, entry: FieldTexts): string {
  if (input?.metric === 'battery' && input.isQuantity && countsBars(metric, entry)) return '';
  if (input?.isQuantity && !isBatteryLow(input)) return own(TABLE, input.metric)?.symbol ?? '';
  const unit = own(entry?.units, metric);
  if (unit === undefined) return metricOf(metric)?.symbol ?? '';
  return oneLine(Object.values(TABLE).find((known) => known.unit === unit)?.symbol ?? unit, 20);
}

export function amount(value: MetricValue, unit: string): string {
  return typeof value === 'number' ? `${Number(value.toPrecision(10))} ${unit}`.trim() : oneLine(String(value), 40);
}

/** Such as "Air temperature is -3 °C, below 2 °C". */
export function causeText(check: Check, samples: Sample[], entryOf: (device?: string) => FieldTexts): string {
  const parts = samples.map(({ metric, value, reported }, at) => {
    const input = check.inputs[at] as Input;
    const entry = entryOf(input.device);
    const unit = isInVolts(metric, reported, entry)
      ? Number(reported) > 500
        ? 'mV'
        : 'V'
      : unitOf(input, metric, entry);
    const text = `${metricLabel(metric, entry)}${input.device ? ` of ${input.device}` : ''} is ${amount(reported ?? value, unit)}`;
    if (reported !== undefined) return `the battery is ${check.isForAll ? 'not ' : ''}low (${text})`;
    const hasLimit =
      check.limit !== undefined &&
      check.operator !== '==' &&
      (typeof value === 'number' || typeof check.limit === 'string');
    return hasLimit ? `${text}, ${RELATIONS[check.operator]} ${amount(check.limit as MetricValue, unit)}` : text;
  });
  return parts.join(', ');
}
