import { useState } from 'preact/hooks';
import { AUTOMATIONS } from '../../../../../core/operations/automations.ts';
import type { Automation } from '../../../../../core/protocol/automations.ts';
import { ApiError, gateway } from '../../api.ts';
import { FormDialog, SelectField, TextField } from '../../components/index.ts';
import { FIELDS, type Form, type Key, requestOf, withLabels } from './form.ts';

const ROWS: Key[][] = [
  ['name', 'switch'],
  ['when', 'devices'],
  ['until', 'for', 'hysteresis'],
  ['between', 'cron', 'duration'],
  ['minOn', 'minOff', 'maxRun'],
  ['stale', 'staleByInput'],
];
const SAFE = [
  ['off', 'Off'],
  ['on', 'On'],
] as const;

export function NewAutomationDialog({
  onSaved,
  onClose,
}: {
  onSaved: (saved: Automation) => void;
  onClose: () => void;
}) {
  const [form, setForm] = useState<Form>({});
  const [safe, setSafe] = useState<'on' | 'off'>('off');
  const save = async (): Promise<void> => {
    try {
      onSaved(await gateway(AUTOMATIONS.add, { body: requestOf(form, safe) }));
    } catch (error) {
      const isRefusal = error instanceof ApiError && /^(AUTOMATION|ALERT_RULE)_/.test(error.code);
      throw isRefusal ? new Error(withLabels(error.message)) : error;
    }
  };
  const field = (key: Key) => (
    <TextField
      key={key}
      label={FIELDS[key][0]}
      placeholder={FIELDS[key][1]}
      required={key === 'name' || key === 'switch'}
      value={form[key] ?? ''}
      onInput={(value) => setForm((old) => ({ ...old, [key]: value }))}
    />
  );
  return (
    <FormDialog title="New automation" submitLabel="Create automation" onSubmit={save} onClose={onClose}>
      <p>Give a condition, a schedule or both. This is no safety system: give the device a timeout of its own.</p>
      {ROWS.map((keys) => (
        <div class="field-row" key={keys[0]}>
          {keys.map(field)}
        </div>
      ))}
      <div class="field-row">
        <SelectField label="State without a fresh reading" value={safe} options={SAFE} onChange={setSafe} />
        {field('deviceTimer')}
      </div>
      <p class="hint">With a time such as 5m, a Tasmota, Shelly or Zigbee plug switches itself off if Lattice fails.</p>
    </FormDialog>
  );
}
