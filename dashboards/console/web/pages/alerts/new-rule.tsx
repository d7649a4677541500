import { useState } from 'preact/hooks';
import type { ALERT_CONDITIONS, AlertRuleRequest } from '../../../../../core/protocol/alert-rules.ts';
import { gateway } from '../../api.ts';
import { FormDialog, SelectField, TextField } from '../../components/index.ts';
import { DestinationFields, type DestinationForm, destinationsOf, NO_DESTINATIONS } from './destinations.tsx';
import { durationMsOf } from './duration.ts';

type Example = (typeof ALERT_CONDITIONS)[number]['when'];

/** The label and hint of each example condition. Only the protocol's type is imported, to keep its schemas out of the bundle. */
const KINDS: Record<Example, [label: string, hint: string]> = {
  'any temperature < 2': ['A threshold is crossed', 'A metric, a comparison (>, >=, <, <=, ==, !=) and a value.'],
  silent: ['A device goes silent', 'No readings arrive for the duration below.'],
  anomaly: ['A value is anomalous', 'For one metric, write: anomaly co2'],
  'node down': ['A node is down', 'Its broker or gateway stops reporting.'],
  'disk filling': ['A disk is filling', 'For another limit, write: disk > 80%'],
  'readings dropped': ['Readings are dropped', 'A broker or gateway drops readings.'],
  'store unreachable': ['The store is unreachable', 'A gateway cannot write to its store.'],
};
const THRESHOLD: Example = 'any temperature < 2';
const BLANK = { name: '', when: '', for: '', device: '', hysteresis: '' };

export function NewRuleDialog({ onSaved, onClose }: { onSaved: () => void; onClose: () => void }) {
  const [form, setForm] = useState(BLANK);
  const [kind, setKind] = useState<Example>(THRESHOLD);
  const [destinations, setDestinations] = useState(NO_DESTINATIONS);
  const bind = (key: keyof typeof BLANK) => ({
    value: form[key],
    onInput: (value: string) => setForm((old) => ({ ...old, [key]: value })),
  });
  const chooseKind = (example: Example): void => {
    setKind(example);
    setForm({ ...form, when: example === THRESHOLD ? '' : example, hysteresis: '' });
  };
  const save = async (): Promise<void> => {
    await gateway('/alerts/rules', { body: requestOf(form, destinations) });
    onSaved();
  };
  return (
    <FormDialog title="New rule" submitLabel="Create rule" onSubmit={save} onClose={onClose}>
      <div class="field-row">
        <TextField label="Name" placeholder="freezer-warm" required maxLength={64} {...bind('name')} />
        <SelectField
          label="Notify when"
          value={kind}
          options={Object.entries(KINDS).map(([example, [label]]) => [example as Example, label])}
          onChange={chooseKind}
        />
      </div>
      <TextField label="Condition" placeholder={kind} hint={KINDS[kind][1]} required {...bind('when')} />
      <div class="field-row">
        <TextField label="Duration" placeholder="default" hint="How long it must hold, such as 5m." {...bind('for')} />
        <TextField label="Devices" placeholder="all" hint="A name; * matches anything." {...bind('device')} />
      </div>
      {kind === THRESHOLD && (
        <TextField
          label="Hysteresis"
          placeholder="default"
          hint="How far back past the threshold the value must go to recover."
          {...bind('hysteresis')}
        />
      )}
      <DestinationFields form={destinations} onChange={setDestinations} />
    </FormDialog>
  );
}

function requestOf(form: typeof BLANK, destinations: DestinationForm): AlertRuleRequest {
  const text = (key: keyof typeof BLANK): string | undefined => form[key].trim() || undefined;
  const hysteresis = text('hysteresis');
  if (hysteresis !== undefined && !/^\d*\.?\d+$/.test(hysteresis))
    throw new Error('Hysteresis must be a number such as 0.5.');
  return {
    name: form.name.trim(),
    when: form.when,
    forMs: text('for') === undefined ? undefined : durationMsOf('Duration', form.for),
    device: text('device'),
    hysteresis: hysteresis === undefined ? undefined : Number(hysteresis),
    destinations: destinationsOf(destinations),
  };
}
