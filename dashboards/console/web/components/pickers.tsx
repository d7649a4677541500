import { orderMetrics } from '../../model/metric-order.ts';
import type { DeviceRow } from '../../model/types.ts';
import { labelIn } from '../units.ts';
import { type FieldProps, SelectField } from './field.tsx';

type PickerProps = FieldProps & { value: string; onChange: (value: string) => void };

export function statesIn(row: DeviceRow | undefined, metric: string): string | undefined {
  return row?.states && Object.hasOwn(row.states, metric) ? row.states[metric] : undefined;
}

/** A list to choose from. It also shows a current value that is not among `options`, and distinguishes options with equal labels. */
export function Picker({ options, ...props }: PickerProps & { options: (readonly [string, string])[] }) {
  const byLabel = Map.groupBy(options, ([, label]) => label);
  const all = options.map(
    ([id, label]) => [id, byLabel.get(label)?.length === 1 ? label : `${label} (${id})`] as const,
  );
  if (!all.some(([id]) => id === props.value)) all.unshift([props.value, props.value || 'Choose…']);
  return <SelectField {...props} options={all} />;
}

export function MetricField({ row, ...props }: PickerProps & { row: DeviceRow | undefined }) {
  return (
    <Picker {...props} options={row ? orderMetrics(row).map(({ metric }) => [metric, labelIn(row, metric)]) : []} />
  );
}
