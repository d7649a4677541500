import { useState } from 'preact/hooks';
import { ALERTS } from '../../../../../core/operations/alerts.ts';
import type { ALERT_CONDITIONS, AlertRule, AlertRuleRequest } from '../../../../../core/protocol/alert-rules.ts';
import type { DeviceList } from '../../../model/types.ts';
import { gateway } from '../../api.ts';
import { FormDialog, SelectField, TextField } from '../../components/index.ts';
import { exactDuration } from '../../format.ts';
import { useApi } from '../../hooks.ts';
import { DestinationFields, destinationsOf, NO_DESTINATIONS } from './destinations.tsx';
import { durationMsOf } from './duration.ts';
import { AddPicker, Checklist, ComparisonPicker } from './pickers.tsx';
import { usePolicy } from './policy.tsx';

type Example = (typeof ALERT_CONDITIONS)[number]['when'];

/** The label and hint of each example condition. Only the protocol's type is imported, to keep its schemas out of the bundle. */
const KINDS: Record<Example, [label: string, hint: string]> = {
  'any temperature < 2': ['A threshold is crossed', 'Combine comparisons with and, or, not.'],
  'battery low': ['A battery is low', 'Works with a percentage, a warning flag, a level or a voltage.'],
  'automation fault': [
    'An automation has a fault',
    'It is locked out, its sensor is silent, or its switch does not obey.',
  ],
  silent: ['A device goes silent', 'No readings arrive for the duration below.'],
  anomaly: ['A value is anomalous', 'For one metric, write: anomaly co2'],
  'node down': ['A node is down', 'Its broker or gateway stops reporting.'],
  'disk filling': ['A disk is filling', 'For another limit, write: disk > 80%'],
  'readings dropped': ['Readings are dropped', 'A broker or gateway drops readings.'],
  'store unreachable': ['The store is unreachable', 'A gateway cannot write to its store.'],
};
const THRESHOLD: Example = 'any temperature < 2';
const DEVICES_PATH = '/api/devices?sort=name&limit=500';
const REFRESH_MS = 30_000;

type Form = ReturnType<typeof formOf>;

/** Adds a rule, or edits `rule`. */
export function RuleDialog({ rule, onSaved, onClose }: { rule?: AlertRule; onSaved: () => void; onClose: () => void }) {
  const labels = rule?.destinations.map(({ label }) => label) ?? [];
  const [form, setForm] = useState(() => formOf(rule));
  const [kind, setKind] = useState(() => kindOf(form.when));
  const [locations, setLocations] = useState(rule?.locations ?? []);
  const [kept, setKept] = useState(labels);
  const [destinations, setDestinations] = useState(NO_DESTINATIONS);
  const policy = usePolicy(rule, kind === 'battery low');
  const rows = useApi<DeviceList>(DEVICES_PATH, REFRESH_MS).data?.rows ?? [];
  const isAboutDevices = [THRESHOLD, 'battery low', 'silent', 'anomaly'].includes(kind);
  const bind = (key: keyof Form) => ({
    value: form[key],
    onInput: (value: string) => setForm((old) => ({ ...old, [key]: value })),
  });
  const chooseKind = (example: Example): void => {
    setKind(example);
    setForm({ ...form, when: example === THRESHOLD ? '' : example, until: '', for: '', hysteresis: '' });
  };
  const save = async (): Promise<void> => {
    const settings = {
      ...settingsOf(form),
      ...policy.read(),
      locations: isAboutDevices ? locations : [],
      destinations: destinationsOf(destinations),
    };
    if (rule === undefined) await gateway(ALERTS.add, { body: { name: form.name.trim(), ...settings } });
    else {
      const removeDestinations = labels.filter((label) => !kept.includes(label));
      const change = {
        ...settings,
        // An older gateway refuses the key.
        until: settings.until ?? (rule.until && null),
        repeatMs: settings.repeatMs ?? (rule.repeatMs && null),
        forMs: settings.forMs ?? null,
        hysteresis: settings.hysteresis ?? null,
        removeDestinations,
      };
      await gateway(ALERTS.edit, { params: rule, body: change });
    }
    onSaved();
  };
  const chosen = listOf(form.devices);
  const places = new Set([...(rule?.locations ?? []), ...rows.flatMap(({ location }) => location ?? [])]);
  return (
    <FormDialog
      title={rule ? `Edit ${rule.name}` : 'New rule'}
      submitLabel={rule ? 'Save rule' : 'Create rule'}
      onSubmit={save}
      onClose={onClose}
    >
      <div class="field-row">
        {!rule && <TextField label="Name" placeholder="frost" required maxLength={64} {...bind('name')} />}
        <SelectField
          label="Notify when"
          value={kind}
          options={Object.entries(KINDS).map(([example, [label]]) => [example as Example, label])}
          onChange={chooseKind}
        />
      </div>
      {kind === THRESHOLD && <ComparisonPicker when={form.when} rows={rows} onChange={bind('when').onInput} />}
      <TextField label="Condition" placeholder={kind} hint={KINDS[kind][1]} required {...bind('when')} />
      {(kind === THRESHOLD || rule?.until) && (
        <TextField
          label="Until"
          placeholder="it is back to normal"
          hint="When the alert ends, such as any temperature > 4."
          {...bind('until')}
        />
      )}
      <div class="field-row">
        <TextField label="Duration" placeholder="default" hint="How long it must hold, such as 5m." {...bind('for')} />
        {(kind === THRESHOLD || kind === 'disk filling') && form.until.trim() === '' && (
          <TextField
            label="Hysteresis"
            placeholder="default"
            hint="How far back past the threshold the value must go to recover."
            {...bind('hysteresis')}
          />
        )}
      </div>
      <div class="field-row">
        <TextField
          label={kind === 'automation fault' ? 'Automations' : 'Devices'}
          placeholder="all"
          hint="Names, separated by commas; * matches anything."
          {...bind('devices')}
        />
        {isAboutDevices && (
          <AddPicker
            label="Add a device"
            options={rows
              .filter(({ id }) => !chosen.includes(id))
              .map(({ id, name }) => [id, name === id ? id : `${name} (${id})`])}
            onAdd={(id) => bind('devices').onInput([...chosen, id].join(', '))}
          />
        )}
      </div>
      <TextField label="Except" placeholder="none" {...bind('exclude')} />
      {isAboutDevices && (
        <Checklist
          label="Only in these locations"
          all={[...places].sort()}
          checked={locations}
          onChange={setLocations}
        />
      )}
      {policy.fields}
      <Checklist label="Keep notifying" all={labels} checked={kept} onChange={setKept} />
      <DestinationFields form={destinations} onChange={setDestinations} />
    </FormDialog>
  );
}

function formOf(
  rule: AlertRule | undefined,
): Record<'name' | 'when' | 'until' | 'for' | 'devices' | 'exclude' | 'hysteresis', string> {
  const { name = '', when = '', device = '*', devices = [device], exclude = [] } = rule ?? {};
  const hasOwnHysteresis = rule !== undefined && !rule.hasDefaultHysteresis && /[<>]|^disk/.test(when);
  return {
    name,
    when,
    until: rule?.until ?? '',
    for: rule === undefined ? '' : rule.forMs === 0 ? '0' : exactDuration(rule.forMs),
    devices: devices.join() === '*' ? '' : devices.join(', '),
    exclude: exclude.join(', '),
    hysteresis: hasOwnHysteresis ? String(rule.hysteresis) : '',
  };
}

function kindOf(when: string): Example {
  if (/^disk\s*>.*%$/i.test(when)) return 'disk filling';
  const start = /[<>=]/.test(when) ? '' : when.toLowerCase();
  return (Object.keys(KINDS) as Example[]).find((example) => start.startsWith(example)) ?? THRESHOLD;
}

function listOf(text: string): string[] {
  return text.split(/[\s,]+/).filter(Boolean);
}

function settingsOf(
  form: Form,
): Pick<AlertRuleRequest, 'when' | 'until' | 'forMs' | 'devices' | 'exclude' | 'hysteresis'> {
  const until = form.until.trim() || undefined;
  const hysteresis = until ? '' : form.hysteresis.trim();
  if (hysteresis !== '' && !/^\d*\.?\d+$/.test(hysteresis)) throw new Error('Hysteresis must be a number such as 0.5.');
  return {
    when: form.when,
    until,
    forMs: form.for.trim() === '' ? undefined : durationMsOf('Duration', form.for),
    devices: listOf(form.devices),
    exclude: listOf(form.exclude),
    hysteresis: hysteresis === '' ? undefined : Number(hysteresis),
  };
}
