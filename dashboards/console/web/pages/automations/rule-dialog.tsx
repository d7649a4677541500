import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { AUTOMATIONS } from '../../../../../core/operations/automations.ts';
import { DAYS, DEVICE_TIMER_MS_DEFAULT, finalState } from '../../../../../core/protocol/automations/automation-runs.ts';
import type {
  Automation,
  AutomationRequest,
  AutomationsView,
} from '../../../../../core/protocol/automations/automations.ts';
import { isSameText } from '../../../../../core/protocol/same-text.ts';
import { orderMetrics } from '../../../model/metric-order.ts';
import { gateway } from '../../api.ts';
import { FormDialog, MetricField, Picker, Segmented, TextField } from '../../components/index.ts';
import { explain } from '../../errors.ts';
import { exactDuration, withUnit } from '../../format.ts';
import { useGateway } from '../../hooks.ts';
import { FieldError, nameFor } from '../../input.ts';
import { useOverview } from '../../live.ts';
import { unitIn, unitSystem } from '../../units.ts';
import { Tick } from '../alerts/contact-services.tsx';
import { Checklist, ConditionField } from '../alerts/pickers.tsx';
import { needsResume } from './facts.ts';
import type { Form, Key, Rows } from './form.ts';
import * as forms from './form.ts';
import { LastDay } from './last-day.tsx';
import { MoreTimes } from './more-times.tsx';
import { sentenceOf, switchText, TESTS, testText } from './words.ts';

const KINDS = { thermostat: 'Thermostat', schedule: 'Schedule', follow: 'Follow a sensor', custom: 'Custom' };
const SAFE = Object.entries({ off: 'Off', on: 'On' });
const DEFAULT_TIMER = exactDuration(DEVICE_TIMER_MS_DEFAULT);

interface Props {
  /** The rule to edit, as it was when the dialog opened. */
  rule: Automation | undefined;
  view: AutomationsView;
  rows: Rows;
  search: ComponentChildren;
  /** Keeps the sensor among the rows, since its unit is needed. */
  onChoose(sensor: string | undefined): void;
  onSaved: (saved: Automation) => void;
  onClose: () => void;
}

export function RuleDialog({ rule, view, rows, search, onChoose, onSaved, onClose }: Props) {
  const [edited, setForm] = useState(() => (rule ? forms.formOf(rule, rows) : forms.NEW_FORM));
  useEffect(() => onChoose(edited.sensor), [edited.sensor]);
  const [initial] = useState({ form: edited, rows });
  const switches = useGateway(AUTOMATIONS.switches, {}).data ?? [];
  const [site, device] = [useOverview()?.site, switches.find((id) => id === edited.switch)?.split(':')[0]];
  const outputs = useGateway(AUTOMATIONS.outputs, site && device ? { params: { site, device } } : undefined).data;
  const timer = edited.safe === 'off' ? outputs?.find((output) => output.switch === edited.switch)?.timer : undefined;
  const form = edited;
  const isTimerDefault = timer !== undefined && !timer.needs;
  const hasTimer = form.deviceTimerMs ? form.deviceTimerMs !== forms.NO_TIMER : isTimerDefault;
  const { kind, test } = form;
  const sensor = forms.sensorOf(form, rows);
  const defaultLabel = switchText(form.switch ?? '', rows);
  const request = (): AutomationRequest => {
    const settings = forms.settingsOf({ ...form, label: form.label?.trim() || defaultLabel }, rows);
    if (
      !isSameText(form.label ?? '', initial.form.label) &&
      view.automations.some(({ name, label = name }) => isSameText(label, form.label))
    )
      throw new FieldError('Name', 'Another automation has this name.');
    if (rule) return forms.editOf(rule, forms.settingsOf(initial.form, initial.rows), settings);
    const taken = view.automations.map(({ name }) => name);
    return { ...settings, name: nameFor(settings.label ?? '', taken), requireSensors: true };
  };
  let draft: AutomationRequest | undefined;
  try {
    draft = request();
  } catch {
    // An invalid form has no preview. Its error is shown when the user saves.
  }
  const save = async (): Promise<void> =>
    gateway(AUTOMATIONS.add, { body: { ...request(), storedUnits: true } }).then(onSaved, (error) => {
      if (error.code !== 'AUTOMATION_CONFLICT') throw error;
      const [name, text] = [form.switch, explain(error).text];
      error.message = name?.includes(':') ? text.replace(name, () => switchText(name, rows)) : text;
      throw error;
    });
  const set = (key: keyof Form) => (value: unknown) => setForm((old) => fitted({ ...old, [key]: value }, old, rows));
  const setKind = (next: string) =>
    next === 'custom' && draft ? setForm(forms.customFormOf(draft)) : set('kind')(next);
  const pick = (key: Exclude<keyof Form, 'days' | 'more'>) => ({
    name: key,
    value: form[key] ?? '',
    onChange: set(key),
  });
  const text = (key: Key, label: string = forms.FIELDS[key][0]) => {
    const [, placeholder, aliases = ''] = forms.FIELDS[key];
    const symbol = kind === 'custom' ? unitSystem() === 'us' && 'metric' : sensor.unit.symbol;
    const unit = /limit|hysteresis/i.test(key) && symbol;
    const props = { name: `${key} ${aliases}`, placeholder, value: form[key] ?? '', onInput: set(key) };
    if (key === 'when' || key === 'until')
      return <ConditionField key={key} label={label} rows={rows} devices={form.devices?.split(/[\s,]+/)} {...props} />;
    return <TextField key={key} label={unit ? `${label} (${unit})` : label} {...props} />;
  };
  const sensors = rows
    .filter(({ values }) => Object.keys(values).length > 0)
    .map(({ id, name }) => [id, name] as const);
  if (kind === 'schedule') sensors.unshift(['', 'No exception']);
  const { row, metric, value = null, states } = sensor;
  const isFresh = row?.state === 'online' && !row.older?.includes(metric);
  const current = `${isFresh ? 'Now' : 'Last known:'} ${withUnit(metric, value, unitIn(row, metric), states)}`;
  const title = rule ? `Edit ${rule.label ?? rule.name}` : 'New automation';
  return (
    <FormDialog title={title} submitLabel={rule ? 'Save' : 'Create automation'} onSubmit={save} onClose={onClose}>
      <Segmented label="Kind of automation" value={kind} options={Object.entries(KINDS)} onChange={setKind} />
      <Picker
        label="Turn on"
        options={switches.map((id) => [id, switchText(id, rows)])}
        {...pick('switch')}
        name="switch SWITCH_UNKNOWN AUTOMATION_CONFLICT"
      />
      {kind === 'schedule' && (
        <>
          <div class="rule-row">
            <TextField label="At" name="time" type="time" required value={form.time ?? ''} onInput={set('time')} />
            {text('durationMs', 'For')}
          </div>
          <MoreTimes form={form} onChange={set('more')} />
          <Checklist label="Every" all={DAYS} checked={form.days} onChange={set('days')} />
        </>
      )}
      {kind !== 'custom' && search}
      {kind === 'custom' ? (
        <div class="field-row">
          {(['when', 'devices', 'until', 'cron', 'durationMs'] as const).map((key) => text(key))}
        </div>
      ) : (
        <div class="field-row">
          <Picker label={kind === 'schedule' ? 'Unless' : 'When'} options={sensors} {...pick('sensor')} />
          {row && <MetricField label="Reading" row={row} hint={current} {...pick('metric')} />}
        </div>
      )}
      {kind === 'custom' && <MoreTimes form={form} onChange={set('more')} />}
      {kind !== 'custom' && row && (
        <div class="rule-row">
          <Picker label="Is" options={testsOf(form, rows).map((id) => [id, testText(id, sensor)])} {...pick('test')} />
          {!forms.isStateTest(test) && text('limit', kind === 'thermostat' ? `On ${TESTS[test]}` : 'Limit')}
          {kind === 'thermostat' && text('offLimit', `Off ${TESTS[forms.offTest(test)]}`)}
        </div>
      )}
      <div class="rule-summary">
        {kind !== 'custom' && <b>{sentenceOf(form, rows)}.</b>}
        <div role="status">
          <LastDay body={draft} timeZone={view.timeZone} />
        </div>
      </div>
      {(timer || hasTimer) && (
        <Tick
          label={`If Lattice fails, the switch turns itself off within ${(hasTimer && form.deviceTimerMs) || DEFAULT_TIMER}`}
          checked={hasTimer}
          onChange={(isOn) =>
            set('deviceTimerMs')(isOn === isTimerDefault ? '' : isOn ? DEFAULT_TIMER : forms.NO_TIMER)
          }
        />
      )}
      {timer?.needs && <p class="hint">This needs {timer.needs}. An older plug would stay off.</p>}
      <TextField label="Name" name="label" placeholder={defaultLabel} value={form.label ?? ''} onInput={set('label')} />
      <details class="rule-advanced">
        <summary>Advanced</summary>
        <div class="field-row">
          <Picker label="State without a fresh reading" options={SAFE} {...pick('safe')} />
          {kind !== 'thermostat' && text('hysteresis')}
          {(['between', ...forms.TIMERS, 'staleMsByInput', 'switch'] as const).map((key) => text(key))}
        </div>
      </details>
      <p class="hint">
        {rule && editNotes(rule, form, rows)}{' '}
        {row &&
          `Without a fresh reading ${form.staleMs ? `for ${form.staleMs}` : "within the sensor's silence limit"} it is ${form.safe}.`}{' '}
        This is no safety system
        {hasTimer ? ': set the plug to start off after a power cut' : ': give the device a timeout of its own'}.
      </p>
    </FormDialog>
  );
}

function testsOf(form: Form, rows: Rows): string[] {
  const { value, states } = forms.sensorOf(form, rows);
  if (typeof value === 'string') return ['==', '!='];
  if (typeof value === 'boolean' || states) return ['== true', '== false'];
  return form.kind === 'thermostat' ? ['>', '<'] : Object.keys(TESTS);
}

/** Adapts the other fields to a new kind, sensor or reading. */
function fitted(form: Form, old: Form, rows: Rows): Form {
  if (form.kind === old.kind && form.sensor === old.sensor && form.metric === old.metric) return form;
  const { row, value } = forms.sensorOf(form, rows);
  if (row && value === undefined) form.metric = orderMetrics(row)[0]?.metric;
  if (form.kind !== old.kind || form.metric !== old.metric) form.hysteresis = '';
  const tests = testsOf(form, rows);
  if (form.kind === 'thermostat' && !tests.includes('>')) form.kind = 'follow';
  return tests.includes(form.test) ? form : { ...form, test: tests[0]! };
}

function editNotes(rule: Automation, form: Form, rows: Rows): string {
  const { onEnter, onLeave } = rule;
  const old = !rule.isPaused && rule.switch;
  const notes = [
    old &&
      old !== form.switch &&
      `${switchText(old, rows)} is turned ${finalState(rule)}, its safe state, and then left alone.`,
    !rule.isPaused && needsResume(rule) && 'It stays stopped until you press Resume.',
    onEnter.length + onLeave.length > 0 && `It keeps its actions: ${[...onEnter, ...onLeave].join('; ')}.`,
  ];
  return notes.filter(Boolean).join(' ');
}
