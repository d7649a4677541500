import { useState } from 'preact/hooks';
import type { MetricChanged, MetricView } from '../../../../../core/operations/metrics.ts';
import { METRIC_SETTINGS } from '../../../../../core/operations/metrics.ts';
import { type DeviceParams, gateway } from '../../api.ts';
import { FormDialog, TextField } from '../../components/index.ts';

const MINUTE_MS = 60_000;
const FIELDS = [
  ['device', 'Device', "A new name creates a virtual device, for a formula that reads only other devices' metrics."],
  ['metric', 'Name', 'Letters, digits and underscores, such as dew_point.'],
  [
    'formula',
    'Formula',
    'Such as dew_point(temperature, humidity), vpd(temperature, humidity) or temperature - temperature@outside.',
  ],
  ['unit', 'Unit', "Optional. Default: a built-in function's."],
  [
    'minutes',
    'Maximum age of an input, in minutes',
    'Optional. Default: three of its reporting intervals, from 2 to 180.',
  ],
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
  const minutes = maxAgeMs === undefined ? '' : String(maxAgeMs / MINUTE_MS);
  const [form, setForm] = useState({ device, metric: view?.metric ?? '', formula, unit: '', minutes });
  const save = async (): Promise<void> => {
    const maxAgeMs = form.minutes.trim() === '' ? undefined : Math.round(Number(form.minutes) * MINUTE_MS);
    if (maxAgeMs !== undefined && !(maxAgeMs > 0)) throw new Error('The maximum age must be a number of minutes.');
    const [metric, unit] = [form.metric.trim(), form.unit.trim()];
    const body = { metric, formula: form.formula, ...(unit && { unit }), ...(maxAgeMs && { maxAgeMs }) };
    const added = await gateway(METRIC_SETTINGS.add, {
      params: { ...params, device: form.device.trim() || device },
      body,
    });
    const now =
      added.value === null ? `has no value now: ${added.problem}` : `is now ${added.value} ${added.unit ?? ''}`;
    props.onSaved(added, `${added.metric} of ${added.device} ${now.trimEnd()}.`);
  };
  return (
    <FormDialog
      title={view ? `Formula of ${view.metric}` : 'Add a formula'}
      submitLabel="Save"
      onSubmit={save}
      onClose={props.onClose}
    >
      {FIELDS.slice(view ? 2 : 0).map(([field, label, hint]) => (
        <TextField
          key={field}
          label={label}
          hint={hint}
          value={form[field]}
          onInput={(text) => setForm((old) => ({ ...old, [field]: text }))}
        />
      ))}
    </FormDialog>
  );
}
