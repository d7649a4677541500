import { useRef, useState } from 'preact/hooks';
import { ALERTS, type AlertPreviewRequest } from '../../../../../core/operations/alerts.ts';
import type { ALERT_CONDITIONS, AlertRule } from '../../../../../core/protocol/alerts/alert-rules.ts';
import { selectionText, silentForMs } from '../../../../../core/protocol/alerts/alert-selection.ts';
import { selects } from '../../../../../core/protocol/devices/selector.ts';
import { isKnownLimit, shortWaitWarning, silenceText } from '../../../../../core/protocol/liveness/words.ts';
import { isSameText } from '../../../../../core/protocol/same-text.ts';
import { asWritten, COMPARISON, trendOf } from '../../../../../core/protocol/units/conditions.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { useAlerts } from '../../alerts.tsx';
import { gateway } from '../../api.ts';
import { FormDialog, SelectField, TextField, useDeviceChoices } from '../../components/index.ts';
import { useLocations } from '../../components/locations.tsx';
import { exactDuration } from '../../format.ts';
import { durationMsOf, FieldError, nameFor, numberOf, optional } from '../../input.ts';
import { unitSystem } from '../../units.ts';
import { useHasSites } from '../chosen-site/chooser.tsx';
import { ContactDialog } from './contact-dialog.tsx';
import { DestinationFields, destinationsOf, NO_DESTINATIONS } from './destinations.tsx';
import { LastMonth } from './last-month.tsx';
import { AddPicker, Checklist, ConditionField } from './pickers.tsx';
import { usePolicy } from './policy.tsx';
import { DURATIONS, Sentence } from './sentence.tsx';
import {
  firstCondition,
  labelFor,
  mainSubject,
  obviousSensor,
  SILENT,
  slowestOf,
  subjectFor,
  unusedLabel,
} from './suggestions.ts';
import { termsOf, WhereField } from './where-field.tsx';
import { factsIn, marginUnitOf, rowsFor, sentenceOf } from './wording.ts';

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

const isSentence = (when: string): boolean =>
  when === SILENT || (kindOf(when) === THRESHOLD && (COMPARISON.test(when) || trendOf(when) !== undefined));

type Form = ReturnType<typeof formOf>;
export type About = { device: string; metric?: string };

interface Props {
  rule?: AlertRule;
  /** The sensor with which a new rule starts. */
  about?: About;
  onSaved: () => void;
  onClose: () => void;
}

/** Adds a rule, or edits `rule`. The fill-in-the-blanks editor (`Sentence`) and the fields under Advanced edit the same settings. */
export function RuleDialog({ rule, about, onSaved, onClose }: Props) {
  const labels = rule?.destinations.map(({ label }) => label) ?? [];
  const [hasSites, alerts] = [useHasSites(), useAlerts()];
  const [initial] = useState(() => rule && formOf(rule));
  const [revision] = useState(rule?.revision);
  const [isAddingPhone, setAddingPhone] = useState(false);
  const [edits, setEdits] = useState<Partial<Form>>({});
  const named = [edits.devices ?? initial?.devices ?? about?.device, edits.exclude ?? initial?.exclude].join();
  const [devices, deviceSearch] = useDeviceChoices(named.split(/[\s,]+/));
  // Bases the suggestions on the first device list that loaded, so that they do not change when a device reports.
  const firstRows = useRef(devices);
  firstRows.current ??= devices;
  const form = { ...(initial ?? suggested(edits, about, firstRows.current ?? [])), ...edits };
  const kind = kindOf(form.when);
  const [picked, setLocations] = useState<string[]>();
  const locations = picked ?? rule?.locations ?? [];
  const [kept, setKept] = useState(labels);
  const [destinations, setDestinations] = useState(NO_DESTINATIONS);
  const isAboutDevices = [THRESHOLD, 'battery low', 'silent', 'anomaly'].includes(kind);
  const direct = [
    ...kept,
    ...destinationsOf(destinations).map((each) => (each.channel === 'email' ? each.to.join(', ') : 'the webhook')),
  ];
  const policy = usePolicy(rule, kind, isAboutDevices || isAboutSites(kind), direct.join(' and '));
  // In a rule about sites, `form.devices` holds site names. With no rows, `idsOf` cannot mistake one for a device's label.
  const rows = isAboutSites(kind) ? [] : (devices ?? []);
  const kinds = Object.entries(KINDS).filter(([example]) => !isAboutSites(example) || hasSites || example === kind);
  const others = alerts.data?.rules.filter(({ name }) => name !== rule?.name) ?? [];
  const chosen = idsOf(form.devices, rows);
  const covered = rowsFor(chosen, rows);
  const marginUnit = marginUnitOf(form.when, covered);
  // The hysteresis as typed, in the viewer's units. Undefined until edited, so that the rule's existing value is saved without the rounding
  // error of a unit conversion.
  const [margin, setMargin] = useState<string>();
  const ownMargin =
    rule && !rule.hasDefaultHysteresis && (rule.hysteresis > 0 || /[<>]|^disk/.test(rule.when))
      ? rule.hysteresis
      : undefined;
  const readMargin = (field: string, text: string) => marginUnit.store(numberOf(field, text, marginUnit.symbol));
  const set = (change: Partial<Form>): void => setEdits((old) => ({ ...old, ...change }));
  const bind = (key: keyof Form) => ({ value: form[key], onInput: (value: string) => set({ [key]: value }) });
  const reword = (change: Partial<Form>): void => {
    const { when = form.when } = change;
    const [before, after] = [form.when, when].map((text) => text.replace(/^any | *[<>=!].*/g, ''));
    // Clears the hysteresis (`margin`) and the end condition (`until`) when the metric changes. Values meant for the previous metric could
    // keep the alert from ever ending, and are easy to miss in the collapsed Advanced section.
    if (before !== after) setMargin('');
    set({
      ...(before !== after && { until: '' }),
      ...(when === SILENT && form.when !== SILENT && { for: '' }),
      ...change,
    });
  };
  const chooseKind = (example: Example): void =>
    reword({ when: example === THRESHOLD ? 'any temperature > ' : example, ...(example !== SILENT && { for: '' }) });
  const generated = ({ when, devices }: Form): string =>
    ((isSentence(when) && labelFor(when, idsOf(devices, rows), rows)) || KINDS[kindOf(when)][0]).slice(0, 90);
  const takenLabels = others.map(({ name, label = name }) => label);
  const freeLabel = unusedLabel(generated(form), takenLabels);
  // A generated name is regenerated when the condition changes. Otherwise a rule named "too warm" could announce a frost.
  const isOutdated =
    initial && initial.name.replace(/ \(\d+\)$/, '') === generated(initial) && generated(initial) !== generated(form);
  const ownLabel = edits.name ?? (isOutdated ? '' : form.name);
  const condition = () => {
    const limit = trendOf(form.when)?.value ?? COMPARISON.exec(form.when)?.[3];
    if (limit === '') throw new FieldError('Limit', 'Enter a limit.');
    if (limit === '@') throw new FieldError('Attribute', 'Enter an attribute, such as max.');
    const until = form.until.trim() || undefined;
    const where = isAboutDevices ? termsOf(form.where) : [];
    return {
      when: form.when,
      storedUnits: true,
      until,
      forMs: optional(durationMsOf, 'Duration', form.for),
      devices: chosen,
      exclude: idsOf(form.exclude, rows),
      where: where.length > 0 ? where : undefined,
      hysteresis: until ? undefined : margin === undefined ? ownMargin : optional(readMargin, MARGIN, margin),
    };
  };
  let draft: ReturnType<typeof condition> | undefined;
  let reminding: Pick<AlertPreviewRequest, 'severity' | 'repeatMs'> | undefined;
  try {
    draft = condition();
    const { severity, repeatMs } = policy.read();
    reminding = { severity, repeatMs };
  } catch {
    // An invalid form has no preview. Its error is shown when the user saves.
  }
  const save = async (): Promise<void> => {
    const title = ownLabel.trim() || freeLabel;
    if (!isSameText(title, initial?.name) && takenLabels.some((taken) => isSameText(title, taken)))
      throw new FieldError('Name', 'Enter a name that no other rule has.');
    const taken = others.map(({ name }) => name);
    const name = rule?.name ?? nameFor(title, taken);
    const settings = {
      label: title === name ? rule?.label && '' : title,
      ...condition(),
      ...policy.read(),
      // Undefined until the user edits the locations, which keeps the rule's.
      locations: isAboutDevices ? picked : [],
      destinations: destinationsOf(destinations),
    };
    if (rule === undefined) await gateway(ALERTS.add, { body: { name, ...settings } });
    else {
      const removeDestinations = labels.filter((label) => !kept.includes(label));
      const change = {
        ...settings,
        ...(edits.devices === undefined && { devices: undefined }),
        ...(edits.exclude === undefined && { exclude: undefined }),
        where: isAboutDevices && edits.where === undefined ? undefined : (settings.where ?? (rule.where && [])),
        until: settings.until ?? null,
        repeatMs: settings.repeatMs ?? null,
        forMs: settings.forMs ?? null,
        hysteresis: settings.hysteresis ?? null,
        removeDestinations,
      };
      await gateway(ALERTS.edit, { params: rule, query: { revision }, body: change });
    }
    alerts.reload();
    onSaved();
  };
  const places = useLocations(rule?.locations);
  const who = [policy.who, ...direct, ...policy.later].filter(Boolean).join(' and ');
  const worded = (text: string): string => sentenceOf(text, covered) ?? asWritten(text, unitSystem());
  const nameOf = (device: string): string =>
    device === '*' ? 'any sensor' : (rows.find(({ id }) => id === device)?.name ?? device);
  const sensor = selectionText(
    {
      devices: chosen.length > 0 ? chosen : ['*'],
      exclude: draft?.exclude ?? [],
      locations: locations ?? [],
      where: draft?.where,
    },
    nameOf,
  );
  const isMain =
    chosen.length === 1 &&
    (trendOf(form.when)?.subject ?? COMPARISON.exec(form.when)?.[1]) === mainSubject(covered[0]) &&
    !trendOf(form.when)?.kind.match(/rise|fall|move/);
  const event =
    form.when === SILENT
      ? `${sensor} stops reporting`
      : worded(form.when).replace(/^(?:Any )?(.*) is /, (_, label) => `${isMain ? '' : `${label} at `}${sensor} is `);
  const selector = {
    devices: chosen.length > 0 ? chosen : ['*'],
    exclude: draft?.exclude ?? [],
    locations,
    where: draft?.where,
  };
  const watched = covered.filter((row) => !row.isAway && selects(selector, row.id, factsIn(row)));
  const [slowest, silence] = [slowestOf(watched), watched.length === 1 && watched[0]?.silence];
  const limitsMs = rows.flatMap(({ id, silence }) =>
    chosen.includes(id) && isKnownLimit(silence) ? silence.limitMs : [],
  );
  const waitMs = form.when === SILENT ? (draft?.forMs ?? silentForMs(limitsMs)) : undefined;
  const tooShort = slowest && waitMs !== undefined && shortWaitWarning(slowest.name, slowest.silence, waitMs);
  // A rule on a state or a battery may wait longer than the limit that was learned from the device's measurements.
  const heardMs = silence && (silence.source !== 'learned' || /[<>]/.test(form.when)) ? silence.limitMs : undefined;
  if (isAddingPhone) return <ContactDialog isMine onClose={() => setAddingPhone(false)} />;
  return (
    <FormDialog
      title={rule ? `Edit ${rule.label ?? rule.name}` : 'New rule'}
      submitLabel={rule ? 'Save rule' : 'Create rule'}
      onSubmit={save}
      onClose={onClose}
    >
      {policy.tell}
      {isAboutDevices && deviceSearch}
      {devices && isSentence(form.when) && (
        <Sentence when={form.when} devices={chosen} duration={form.for} rows={rows} onChange={reword} />
      )}
      {isAboutDevices && (!rows.some(({ id }) => id === form.devices) || edits.where !== undefined || form.where) && (
        <WhereField {...bind('where')} />
      )}
      {isAboutDevices && kind !== 'anomaly' && (
        <div class="rule-summary">
          {draft && isSentence(form.when) && (
            <b>
              Tell {who || 'nobody'} when {event}
              {!!(waitMs ?? draft.forMs) && ` for ${DURATIONS[form.for] ?? (form.for || exactDuration(waitMs ?? 0))}`}
              {draft.until && `, until ${worded(draft.until)}`}.
            </b>
          )}
          <div role="status">
            <LastMonth body={draft?.when ? { ...draft, ...reminding, locations } : undefined} nameOf={nameOf} />
          </div>
        </div>
      )}
      {isAboutDevices && silence && <p class="hint">{silenceText(silence, waitMs ?? heardMs)}</p>}
      {tooShort && <p class="hint warning">{tooShort}</p>}
      {alerts.data && !who && (
        <p class="hint warning">This alarm will tell nobody. It only shows in the console and on MQTT.</p>
      )}
      {!rule && alerts.data?.contacts?.length === 0 && (
        <button type="button" class="quiet" onClick={() => setAddingPhone(true)}>
          Set up your phone
        </button>
      )}
      <details
        class="rule-advanced"
        open={initial && !isSentence(initial.when)}
        onInvalidCapture={({ currentTarget }) => currentTarget.setAttribute('open', '')}
      >
        <summary>Advanced</summary>
        <div class="field-row">
          <TextField
            label="Name"
            name="label"
            placeholder={freeLabel}
            maxLength={100}
            {...bind('name')}
            value={ownLabel}
          />
          <SelectField
            label="Notify when"
            value={kind}
            options={kinds.map(([example, [label]]) => [example as Example, label])}
            onChange={chooseKind}
          />
        </div>
        <ConditionField
          label="Condition"
          {...{ rows, devices: chosen }}
          placeholder={kind}
          name="when ALERT_RULE_INVALID"
          hint={KINDS[kind][1]}
          required
          {...bind('when')}
        />
        {(kind === THRESHOLD || form.until) && (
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
      </details>
    </FormDialog>
  );
}

function suggested(edits: Partial<Form>, about: About | undefined, rows: readonly DeviceRow[]): Form {
  // Preselects a device only for a threshold or "not reporting" rule whose condition names no device (with `@`). Other rules, such as one
  // for low batteries, would otherwise cover just one device that the user never chose.
  const isAboutSensor =
    [THRESHOLD, SILENT].includes(kindOf(edits.when ?? '')) && !edits.when?.includes('@') && !edits.where;
  const { devices = (isAboutSensor && (about?.device ?? obviousSensor(rows))) || '' } = edits;
  const covered = rowsFor(idsOf(devices, rows), rows);
  const subject = about?.metric ? subjectFor(about.metric) : mainSubject(rows.find(({ id }) => id === devices));
  const { when = firstCondition(subject, covered) } = edits;
  return { ...formOf(undefined), when, devices };
}

function formOf(
  rule: AlertRule | undefined,
): Record<'name' | 'when' | 'until' | 'for' | 'devices' | 'exclude' | 'where', string> {
  const { name = '', when = '', devices = ['*'], exclude = [] } = rule ?? {};
  return {
    name: rule?.label ?? name,
    when,
    until: rule?.until ?? '',
    for: rule === undefined ? '' : rule.forMs === 0 ? '0' : exactDuration(rule.forMs),
    devices: devices.join() === '*' ? '' : devices.join(', '),
    exclude: exclude.join(', '),
    where: rule?.where?.join(', ') ?? '',
  };
}

function kindOf(when: string): Example {
  if (/^disk\s*>.*%$/i.test(when)) return 'disk filling';
  const start = /[<>=]/.test(when) ? '' : when.toLowerCase();
  return (Object.keys(KINDS) as Example[]).find((example) => start.startsWith(example)) ?? THRESHOLD;
}

/** Parses a typed list of device names or labels into names. If a text is one device's name and another's label, the name wins. */
function idsOf(text: string, rows: readonly DeviceRow[]): string[] {
  return text
    .trim()
    .split(/\s*,\s*/)
    .flatMap((part) => {
      const labelled = rows.some(({ id }) => id === part) ? [] : rows.filter(({ name }) => name === part);
      return labelled.length > 0 ? labelled.map(({ id }) => id) : part.split(/\s+/).filter(Boolean);
    });
}
