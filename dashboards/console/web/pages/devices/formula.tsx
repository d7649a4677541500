import { useState } from 'preact/hooks';
import type { MetricChanged, MetricView } from '../../../../../core/operations/metrics.ts';
import { METRIC_SETTINGS } from '../../../../../core/operations/metrics.ts';
import { type DeviceParams, gateway } from '../../api.ts';
import { FormDialog, TextField } from '../../components/index.ts';
import { exactDuration, withUnit } from '../../format.ts';
import { durationMsOf, optional } from '../../input.ts';
import { unitSystem } from '../../units.ts';

const MAX_AGE = 'Maximum age of an input';
const FIELDS = [
  ['device', 'Device', "A new name creates a virtual device, for a formula that reads only other devices' metrics."],
  ['metric', 'Name', 'Letters, digits and underscores, such as dew_point.'],
  [
    'formula',
    'Formula',
    'Such as dew_point(temperature, humidity), vpd(temperature, humidity) or temperature - temperature@outside.',
  ],
  ['unit', 'Unit', "Optional. Default: a built-in function's. Write Δ°C for a difference of temperatures."],
  ['maxAgeMs', MAX_AGE, 'Optional, such as 10 minutes. Default: until its sensor counts as silent.'],
] as const;

/** Adds a formula, or edits that of `view`. */
export function FormulaDialog(props: {
  params: DeviceParams;
  device: string;
  view: MetricView | undefined;
  onSaved: (changed: MetricChanged, summary: string) => void;
  onClose: () => void;
}) {
  const { params, device, view } = props;
  const { formula = '', maxAgeMs } = view?.settings ?? {};
  const age = maxAgeMs === undefined ? '' : exactDuration(maxAgeMs);
  const [form, setForm] = useState({ device, metric: view?.metric ?? '', formula, unit: '', maxAgeMs: age });
  const [opened] = useState(view);
  const save = async (): Promise<void> => {
    const maxAgeMs = optional(durationMsOf, MAX_AGE, form.maxAgeMs);
    const [metric, unit] = [form.metric.trim(), form.unit.trim()];
    const body = { metric, formula: form.formula, ...(unit && { unit }), ...(maxAgeMs !== undefined && { maxAgeMs }) };
    const isEdit = metric === opened?.metric && form.device === device;
    const added = await gateway(METRIC_SETTINGS.add, {
      params: { ...params, device: form.device.trim() || device },
      query: { revision: isEdit ? opened.revision : undefined },
      body,
    });
    const value = withUnit(metric, added.value, added.markedUnit ?? added.unit);
    const now = added.value === null ? `has no value now: ${added.problem}` : `is now ${value}`;
    props.onSaved(added, `${added.metric} of ${added.device} ${now}.`);
  };
  return (
    <FormDialog
      title={view ? `Formula of ${view.metric}` : 'Add a formula'}
      submitLabel="Save"
      onSubmit={save}
      onClose={props.onClose}
    >
      {unitSystem() === 'us' && (
        <p>A formula works in the stored units, such as °C. Enter its unit to have the result converted.</p>
      )}
      {FIELDS.slice(view ? 2 : 0).map(([field, label, hint]) => (
        <TextField
          key={field}
          name={field}
          label={label}
          hint={hint}
          value={form[field]}
          onInput={(text) => setForm((old) => ({ ...old, [field]: text }))}
        />
      ))}
    </FormDialog>
  );
}
