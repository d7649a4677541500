import { oneLine } from '../../../../core/base/command/output.ts';
import { METRICS, type Metric, type MetricValue, metricOf } from '../../../../core/protocol/index.ts';
import { spanText } from '../../../../core/protocol/units/conditions.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { isInVolts, own } from '../../../devices/registry/quantity.ts';
import type { Breach, Value } from '../../notifications/facts.ts';
import { countsBars } from './battery.ts';
import { levelOf } from './comparison.ts';
import { type Check, type Input, isBatteryLow } from './threshold.ts';
import type { Sample, Verdict } from './verdict.ts';

export type FieldTexts = Pick<DeviceEntry, 'labels' | 'units'> | undefined;

const TABLE: Record<string, Metric> = METRICS;

/** `air.temperature` is "Air temperature", unless it has a label. */
export function metricLabel(metric: string, entry: FieldTexts): string {
  const label = own(entry?.labels, metric) ?? own(TABLE, metric)?.label ?? metric.replace(/[._](?=.)/g, ' ');
  return oneLine(label.charAt(0).toUpperCase() + label.slice(1), 100);
}

/** The symbol of the unit in which a field is compared; empty if there is none. */
export function unitOf(input: Input | undefined, metric: string, entry: FieldTexts): string {
  if (input?.window) {
    const { window, ...latest } = input;
    const unit = window.fn === 'count' || window.test ? '' : unitOf(latest, metric, entry);
    return unit && window.fn === 'rate' ? `${unit}/h` : unit;
  }
  if (own(entry?.units, metric) === '') return '';
  if (input?.metric === 'battery' && input.isQuantity && countsBars(metric, entry)) return '';
  if (input?.isQuantity && !isBatteryLow(input)) return own(TABLE, input.metric)?.symbol ?? '';
  const unit = own(entry?.units, metric);
  if (unit === undefined) return metricOf(metric)?.symbol ?? '';
  return oneLine(Object.values(TABLE).find((known) => known.unit === unit)?.symbol ?? unit, 20);
}

const rounded = (value: MetricValue): MetricValue =>
  typeof value === 'number' ? Number(value.toPrecision(10)) : value;

export function amount(value: MetricValue, unit: string): string {
  return typeof value === 'number' ? `${rounded(value)} ${unit}`.trim() : oneLine(String(value), 40);
}

const WINDOW_WORDS = {
  change: 'change',
  rate: 'rate of change',
  mean: 'mean',
  min: 'minimum',
  max: 'maximum',
  count: 'count',
};

/** Names a value as in "Weight change in 1 h". */
function overWindow({ fn, span, test }: NonNullable<Input['window']>, of: Value): Value {
  const subject = test ? `${of.label} ${test.operator} ${test.limit}:` : of.label;
  const label = `${subject} ${WINDOW_WORDS[fn]} ${span === 'today' ? span : `in ${spanText(span)}`}`;
  const value = /^(?:mean|rate)$/.test(fn) ? Number(Number(of.value).toPrecision(4)) : of.value;
  return { ...of, label, value, isWindow: true, per: fn === 'change' ? '' : fn === 'rate' ? '/h' : undefined };
}

type EntryOf = (device?: string) => FieldTexts;

/** The values of a comparison's inputs. */
export function valuesOf(check: Check, samples: Sample[], entryOf: EntryOf): Value[] {
  return samples.map(({ metric, value, reported }, at) => {
    const [input, { operator, limit }] = [check.inputs[at] as Input, check];
    const entry = entryOf(input.device);
    const volts = Number(reported) > 500 ? 'mV' : 'V';
    const unit = isInVolts(metric, reported, entry) ? volts : unitOf(input, metric, entry);
    const field = { metric, label: metricLabel(metric, entry), unit, device: input.device };
    if (reported !== undefined) return { ...field, value: reported, isBatteryLow: !check.isForAll };
    const hasLimit =
      limit !== undefined && operator !== '==' && (typeof value === 'number' || typeof limit === 'string');
    // The device's own limit may have changed since this value was taken.
    const isOutdated = check.isOwn && limit !== undefined && levelOf({ operator, limit }, 0, value) !== 'breach';
    const quantity = input.isQuantity && input.metric;
    const described: Value = {
      ...field,
      value,
      quantity,
      limit: hasLimit && !isOutdated ? [operator, limit] : undefined,
    };
    return input.window ? overWindow(input.window, described) : described;
  });
}

export function breachesOf(checks: Check[], causes: Verdict['causes']): Breach[] {
  return causes.map(({ check, samples }) => [
    checks.indexOf(check),
    ...samples.map(({ metric, value, reported }): Breach[1] =>
      reported === undefined ? [metric, rounded(value)] : [metric, rounded(value), rounded(reported)],
    ),
  ]);
}

export function breachedValues(checks: Check[], breaches: Breach[], entryOf: EntryOf): Value[][] {
  return breaches.flatMap(([at, ...inputs]) => {
    const samples = inputs.map(([metric, value, reported]) => ({
      metric,
      value,
      ...(reported !== undefined && { reported }),
    }));
    return checks[at] ? [valuesOf(checks[at], samples, entryOf)] : [];
  });
}
