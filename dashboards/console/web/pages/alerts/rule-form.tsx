import { useState } from 'preact/hooks';
import { ALERTS } from '../../../../../core/operations/alerts.ts';
import type { ALERT_CONDITIONS, AlertRule } from '../../../../../core/protocol/alert-rules.ts';
import { COMPARISON } from '../../../../../core/units/conditions.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { useAlerts } from '../../alerts.tsx';
import { gateway } from '../../api.ts';
import { FormDialog, SelectField, TextField, useDeviceRows } from '../../components/index.ts';
import { useLocations } from '../../components/locations.tsx';
import { exactDuration } from '../../format.ts';
import { durationMsOf, FieldError, nameFor, numberOf, optional } from '../../input.ts';
import { useHasSites } from '../chosen-site/chooser.tsx';
import { DestinationFields, destinationsOf, NO_DESTINATIONS } from './destinations.tsx';
import { AddPicker, Checklist, ComparisonPicker, ConditionField } from './pickers.tsx';
import { usePolicy } from './policy.tsx';
import { marginUnitOf, rowsFor } from './wording.ts';

export type Example = (typeof ALERT_CONDITIONS)[number]['when'];

/** The label and hint of each example condition. Only the protocol's type is imported, to keep its schemas out of the bundle. */
export const KINDS: Record<Example, [label: string, hint: string]> = {
  'any temperature < 2': ['A threshold is crossed', 'Combine comparisons with and, or, not.'],
  'battery low': ['A battery is low', 'Works with a percentage, a warning flag, a level or a voltage.'],
  'automation fault': [
    'An automation has a fault',
    'It is locked out, its sensor is silent, or its switch does not obey.',
  ],
  silent: ['A device goes silent', 'No readings arrive for the duration below.'],
  'site silent': ['A site goes silent', 'Another site stops reporting to this hub.'],
  'site alert': [
    'A site has an alert',
    "Of this rule's severity or higher. With a duration, only if nobody at the site acknowledges it in that time.",
  ],
  anomaly: ['A value is anomalous', 'For one metric, write: anomaly co2'],
  'node down': ['A node is down', 'Its broker or gateway stops reporting.'],
  'disk filling': ['A disk is filling', 'For another limit, write: disk > 80%'],
  'readings dropped': ['Readings are dropped', 'A broker or gateway drops readings.'],
  'store unreachable': ['The store is unreachable', 'A gateway cannot write to its store.'],
};
const MARGIN = 'Ends when back by';
const THRESHOLD: Example = 'any temperature < 2';
const isAboutSites = (example: string): boolean => example.startsWith('site ');

type Form = ReturnType<typeof formOf>;

/** Adds a rule, or edits `rule`. */
export function RuleDialog({ rule, onSaved, onClose }: { rule?: AlertRule; onSaved: () => void; onClose: () => void }) {
  const labels = rule?.destinations.map(({ label }) => label) ?? [];
  const [form, setForm] = useState(() => formOf(rule));
  const [kind, setKind] = useState(() => kindOf(form.when));
  const [picked, setLocations] = useState<string[]>();
  const locations = picked ?? rule?.locations ?? [];
  const [kept, setKept] = useState(labels);
  const [destinations, setDestinations] = useState(NO_DESTINATIONS);
  const policy = usePolicy(rule, kind === 'battery low' || kind === 'site alert');
  const [devices = [], hasSites] = [useDeviceRows(), useHasSites()];
  // A site's name must not be taken for a device's label.
  const rows = isAboutSites(kind) ? [] : devices;
  const kinds = Object.entries(KINDS).filter(([example]) => !isAboutSites(example) || hasSites || example === kind);
  const others = useAlerts().data?.rules.filter(({ name }) => name !== rule?.name) ?? [];
  const chosen = idsOf(form.devices, rows);
  const covered = rowsFor(chosen, rows);
  const marginUnit = marginUnitOf(form.when, covered);
  // Undefined until it is edited, so that saving does not convert the rule's own value back and forth.
  const [margin, setMargin] = useState<string>();
  const ownMargin = rule && !rule.hasDefaultHysteresis && /[<>]|^disk/.test(rule.when) ? rule.hysteresis : undefined;
  const readMargin = (field: string, text: string) => marginUnit.store(numberOf(field, text, marginUnit.symbol));
  const isAboutDevices = [THRESHOLD, 'battery low', 'silent', 'anomaly'].includes(kind);
  const bind = (key: keyof Form) => ({
    value: form[key],
    onInput: (value: string) => setForm((old) => ({ ...old, [key]: value })),
  });
  const chooseKind = (example: Example): void => {
    setKind(example);
    setForm({ ...form, when: example === THRESHOLD ? '' : example, until: '', for: '' });
    setMargin('');
  };
  const save = async (): Promise<void> => {
    const [title, until] = [form.name.trim(), form.until.trim() || undefined];
    if (title === '' || others.some(({ name, label = name }) => label === title))
      throw new FieldError('Name', 'Enter a name that no other rule has.');
    if (kind === THRESHOLD && COMPARISON.exec(form.when)?.[3] === '') throw new FieldError('Value', 'Enter a value.');
    const taken = others.map(({ name }) => name);
    const name = rule?.name ?? nameFor(title, taken);
    const settings = {
      label: title === name ? rule?.label && '' : title,
      when: form.when,
      until,
      forMs: optional(durationMsOf, 'Duration', form.for),
      devices: chosen,
      exclude: idsOf(form.exclude, rows),
      hysteresis: until ? undefined : margin === undefined ? ownMargin : optional(readMargin, MARGIN, margin),
      ...policy.read(),
      // Unchanged locations are not sent, since one may have been renamed while the form was open.
      locations: isAboutDevices ? picked : [],
      destinations: destinationsOf(destinations),
    };
    if (rule === undefined) await gateway(ALERTS.add, { body: { name, ...settings } });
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
  const places = useLocations(rule?.locations);
  return (
    <FormDialog
      title={rule ? `Edit ${rule.label ?? rule.name}` : 'New rule'}
      submitLabel={rule ? 'Save rule' : 'Create rule'}
      onSubmit={save}
      onClose={onClose}
    >
      <div class="field-row">
        <TextField label="Name" name="label" placeholder="Frost warning" required maxLength={100} {...bind('name')} />
        <SelectField
          label="Notify when"
          value={kind}
          options={kinds.map(([example, [label]]) => [example as Example, label])}
          onChange={chooseKind}
        />
      </div>
      {kind === THRESHOLD && <ComparisonPicker when={form.when} rows={covered} onChange={bind('when').onInput} />}
      <ConditionField
        label="Condition"
        {...{ rows, devices: chosen }}
        placeholder={kind}
        name="when ALERT_RULE_INVALID"
        hint={KINDS[kind][1]}
        required
        {...bind('when')}
      />
      {(kind === THRESHOLD || rule?.until) && (
        <ConditionField
          label="Until"
          {...{ rows, devices: chosen }}
          placeholder="it is back to normal"
          hint="When the alert ends, such as any temperature > 4."
          {...bind('until')}
        />
      )}
      <div class="field-row">
        <TextField
          label="Duration"
          placeholder="default"
          name="forMs for"
          hint="How long it must hold, such as 10 minutes."
          {...bind('for')}
        />
        {(kind === THRESHOLD || kind === 'disk filling') && form.until.trim() === '' && (
          <TextField
            label={MARGIN}
            name="hysteresis"
            placeholder="default"
            hint={`${marginUnit.symbol} past the limit`}
            value={margin ?? String(ownMargin === undefined ? '' : marginUnit.field(ownMargin))}
            onInput={setMargin}
          />
        )}
      </div>
      <div class="field-row">
        <TextField
          label={kind === 'automation fault' ? 'Automations' : isAboutSites(kind) ? 'Sites' : 'Devices'}
          placeholder="all"
          hint={
            covered === rows || rows.length === 0
              ? 'Names, separated by commas; * matches anything.'
              : covered.map(({ name }) => name).join(', ')
          }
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
      <TextField label="Except" name="exclude" placeholder="none" {...bind('exclude')} />
      {isAboutDevices && (
        <Checklist label="Only in these locations" all={places} checked={locations} onChange={setLocations} />
      )}
      {policy.fields}
      <Checklist label="Keep notifying" all={labels} checked={kept} onChange={setKept} />
      <DestinationFields form={destinations} onChange={setDestinations} />
    </FormDialog>
  );
}

function formOf(
  rule: AlertRule | undefined,
): Record<'name' | 'when' | 'until' | 'for' | 'devices' | 'exclude', string> {
  const { name = '', when = '', device = '*', devices = [device], exclude = [] } = rule ?? {};
  return {
    name: rule?.label ?? name,
    when,
    until: rule?.until ?? '',
    for: rule === undefined ? '' : rule.forMs === 0 ? '0' : exactDuration(rule.forMs),
    devices: devices.join() === '*' ? '' : devices.join(', '),
    exclude: exclude.join(', '),
  };
}

function kindOf(when: string): Example {
  if (/^disk\s*>.*%$/i.test(when)) return 'disk filling';
  const start = /[<>=]/.test(when) ? '' : when.toLowerCase();
  return (Object.keys(KINDS) as Example[]).find((example) => start.startsWith(example)) ?? THRESHOLD;
}

/** Accepts labels too, but a device's name wins over another's label. */
function idsOf(text: string, rows: readonly DeviceRow[]): string[] {
  return text
    .trim()
    .split(/\s*,\s*/)
    .flatMap((part) => {
      const labelled = rows.some(({ id }) => id === part) ? [] : rows.filter(({ name }) => name === part);
      return labelled.length > 0 ? labelled.map(({ id }) => id) : part.split(/\s+/).filter(Boolean);
    });
}
