import {
  DAYS,
  dailyCron,
  dailyOf,
  runsOf,
  SAFE_DEFAULT,
} from '../../../../../core/protocol/automations/automation-runs.ts';
import type { Automation, AutomationRequest } from '../../../../../core/protocol/automations/automations.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { exactDuration } from '../../format.ts';
import { durationMsOf, FieldError, numberOf, optional } from '../../input.ts';
import { display, unitIn } from '../../units.ts';

/**
 * Each text field's label, placeholder and optional aliases. The aliases are CLI flag names and error codes, separated by spaces; a gateway
 * error that has one of them is shown at that field.
 */
export const FIELDS = {
  limit: ['Limit', ''],
  offLimit: ['Off limit', ''],
  when: ['Condition', 'temperature > 30', 'ALERT_RULE_INVALID'],
  until: ['Stay on until', 'the condition ends'],
  devices: ['Sensors', 'greenhouse, bed-*', 'device METRIC_UNKNOWN'],
  cron: ['Cron schedule', 'none'],
  durationMs: ['Run time', 'such as 10 min', 'duration'],
  hysteresis: ['Margin before turning off', 'default'],
  between: ['Only between', 'such as 22:00-06:00'],
  forMs: ['Delay before turning on', 'none', 'for'],
  minOnMs: ['Minimum on time', 'none'],
  minOffMs: ['Minimum off time', 'none'],
  maxRunMs: ['Maximum run time', 'none'],
  staleMs: ['A reading is stale after', 'its silence limit'],
  staleMsByInput: ['Except for these readings', 'such as power@solar=1m', 'stale'],
  deviceTimerMs: ['If Lattice fails, off after', 'default', 'device-timer'],
  switch: ['Output by name', 'such as pi:pump'],
} as const;
export const TIMERS = ['forMs', 'minOnMs', 'minOffMs', 'maxRunMs', 'deviceTimerMs', 'staleMs'] as const;
/** The text of `deviceTimerMs` that turns the timer off. */
export const NO_TIMER = 'never';
const OPPOSITES = ['>', '<=', '<', '>=', '==', '!=', '== true', '== false'];
const COMPARISON = /^(?:"([^"]+)"|([\w.-]+)) *(?:(== true|== false)|([<>]=?|[=!]=) *(-?\d*\.?\d+))$/;

export type Key = keyof typeof FIELDS;
export type Rows = readonly DeviceRow[];
/**
 * The values of the automation form. `test` (such as `>`) and `limit` make up a condition on the sensor's reading. For the kind `schedule`,
 * a scheduled start is skipped if that condition is true. Numbers are in the viewer's units, unless the kind is `custom`.
 */
export interface Form extends Partial<Record<Key | 'label' | 'sensor' | 'metric' | 'time', string | undefined>> {
  kind: 'thermostat' | 'schedule' | 'follow' | 'custom';
  test: string;
  days: string[];
  /** The additional start times, each with its duration. The kind `schedule` uses `time`, and the kind `custom` uses `cron`. */
  more: Record<'time' | 'cron' | 'durationMs', string>[];
  safe: 'on' | 'off';
}
type Settings = Partial<Omit<AutomationRequest, 'replace' | 'requireSensors'>>;

export const NEW_FORM: Form = {
  kind: 'thermostat',
  test: '>',
  days: DAYS,
  more: [],
  safe: SAFE_DEFAULT,
};

const opposite = (test: string): string => OPPOSITES[OPPOSITES.indexOf(test) ^ 1]!;
export const offTest = (test: string): string => (test.startsWith('>') ? '<' : '>');
export const isStateTest = (test: string): boolean => test.includes(' ');

export function sensorOf({ sensor, metric = '' }: Pick<Form, 'sensor' | 'metric'>, rows: Rows) {
  const row = rows.find(({ id }) => id === sensor);
  const states = new Map(Object.entries(row?.states ?? {})).get(metric);
  return { row, metric, states, value: row?.values[metric], unit: display(metric, unitIn(row, metric)) };
}

export function customFormOf(rule: Settings & Pick<Automation, 'hasDefaultStale'>): Form {
  const { label = rule.name, when, until, cron, safe = NEW_FORM.safe, staleMsByInput = {} } = rule;
  const form: Form = { ...NEW_FORM, kind: 'custom', label, when, until, cron, safe, switch: rule.switch };
  for (const key of [...TIMERS, 'durationMs'] as const) form[key] = rule[key] ? exactDuration(rule[key]) : '';
  if (rule.hasDefaultStale) form.staleMs = '';
  if (rule.deviceTimerMs === 0) form.deviceTimerMs = NO_TIMER;
  for (const key of ['devices', 'between'] as const) form[key] = rule[key]?.join(', ');
  const more = rule.moreRuns?.map(({ cron, durationMs }) => ({
    cron,
    time: dailyOf(cron)?.time ?? '',
    durationMs: exactDuration(durationMs),
  }));
  Object.assign(form, dailyOf(cron), more && { more });
  const stale = Object.entries(staleMsByInput).map(([input, ms]) => `${input}=${exactDuration(ms)}`);
  return { ...form, hysteresis: rule.hysteresis?.toString(), staleMsByInput: stale.join(', ') };
}

/** Converts a rule to form values. Uses the kind `custom` unless a simpler kind can express the rule's entire condition and schedule. */
export function formOf(rule: Settings, rows: Rows): Form {
  const custom = customFormOf(rule);
  const isDaily = runsOf(rule).every(({ cron }) => dailyOf(cron)?.days.join() === custom.days.join());
  if (!isDaily || !rule.switch || rule.exclude?.length || rule.locations?.length) return custom;
  const form: Form = { ...custom, kind: rule.cron ? 'schedule' : 'follow' };
  if (rule.when === undefined) return rule.cron ? form : custom;
  const [on, off] = [comparisonOf(rule.when), comparisonOf(rule.until)];
  Object.assign(form, { sensor: custom.devices, metric: on.metric, test: rule.cron ? opposite(on.test) : on.test });
  const { value, unit } = sensorOf(form, rows);
  if (value === undefined || typeof value === 'string') return custom;
  if (!isStateTest(on.test)) form.limit = String(unit.field(on.limit));
  if (rule.hysteresis) form.hysteresis = String(unit.difference.field(rule.hysteresis));
  if (rule.until === undefined) return form;
  const isThermostat = !rule.cron && off.metric === on.metric && ['><', '<>'].includes(on.test + off.test);
  return isThermostat ? { ...form, kind: 'thermostat', offLimit: String(unit.field(off.limit)) } : custom;
}

function comparisonOf(text = '') {
  const [, quoted, metric = quoted, state, test = state ?? '', limit] = COMPARISON.exec(text) ?? [];
  return { metric, test, limit: Number(limit) };
}

/** Converts form values to a rule's settings. Throws FieldError for a missing or invalid value. */
export function settingsOf(form: Form, rows: Rows): Settings {
  const text = (key: Key | 'label'): string | undefined => form[key]?.trim() || undefined;
  const settings: Settings = { label: text('label'), switch: text('switch'), safe: form.safe };
  for (const key of TIMERS)
    settings[key] =
      key === 'deviceTimerMs' && text(key) === NO_TIMER ? 0 : optional(durationMsOf, FIELDS[key][0], form[key]);
  settings.between = form.between?.replace(/\s*(-|–|to)\s*/g, '-').match(/[^\s,]+/g) ?? [];
  settings.staleMsByInput = optional(durationsByInput, FIELDS.staleMsByInput[0], form.staleMsByInput);
  if (form.kind === 'custom') {
    for (const key of ['when', 'until', 'cron'] as const) settings[key] = text(key);
    settings.durationMs = optional(durationMsOf, FIELDS.durationMs[0], form.durationMs);
    settings.moreRuns = moreRunsOf(form);
    settings.hysteresis = optional(numberOf, FIELDS.hysteresis[0], form.hysteresis);
    return { ...settings, devices: form.devices?.match(/[^\s,]+/g) ?? [] };
  }
  if (!settings.switch) throw new FieldError('switch', 'Choose a switch.');
  Object.assign(settings, { exclude: [], locations: [] }, form.kind === 'schedule' && scheduleOf(form));
  return form.kind === 'schedule' && !form.sensor ? settings : { ...settings, ...conditionOf(form, rows) };
}

/** Parses a field's text. An error names the field by `key`, since the field's label varies with the kind of automation. */
function parsed(text: string | undefined, key: string, parse: (label: string, text: string) => number): number {
  try {
    return parse('This', text ?? '');
  } catch (error) {
    throw new FieldError(key, (error as Error).message);
  }
}

function scheduleOf(form: Form): Settings {
  const { time, days } = form;
  if (!time || days.length === 0) throw new FieldError('time', 'Choose a time and at least one day.');
  return {
    cron: dailyCron(time, days),
    durationMs: parsed(form.durationMs, 'durationMs', durationMsOf),
    moreRuns: moreRunsOf(form),
  };
}

function moreRunsOf({ kind, days, more }: Form): Settings['moreRuns'] {
  const runs = more.map((run, at) => {
    const cron = kind === 'custom' ? run.cron.trim() : run.time && dailyCron(run.time, days);
    if (!cron) throw new FieldError(`start${at}`, 'Enter a time, or remove this one.');
    return { cron, durationMs: parsed(run.durationMs, `duration${at}`, durationMsOf) };
  });
  return runs.length > 0 ? runs : undefined;
}

function conditionOf(form: Form, rows: Rows): Settings {
  const { row, metric, value, unit } = sensorOf(form, rows);
  if (row === undefined || value === undefined) throw new FieldError('sensor', 'Choose a sensor that has readings.');
  const number = (key: Key): number => parsed(form[key], key, (label, text) => numberOf(label, text, unit.symbol));
  const name = /^[\w.-]+$/.test(metric) ? metric : `"${metric}"`;
  const [devices, start] = [[row.id], `${name} ${form.kind === 'schedule' ? opposite(form.test) : form.test}`];
  if (isStateTest(form.test)) return { devices, when: start, hysteresis: form.hysteresis === '0' ? 0 : undefined };
  if (typeof value === 'string') return { devices, when: `${start} "${form.limit?.trim() ?? ''}"` };
  const when = `${start} ${unit.store(number('limit'))}`;
  if (form.kind !== 'thermostat')
    return { devices, when, hysteresis: form.hysteresis ? unit.difference.store(number('hysteresis')) : undefined };
  const [side, sign] = form.test === '>' ? ['below', 1] : ['above', -1];
  if (sign * number('offLimit') > sign * number('limit'))
    throw new FieldError('offLimit', `This must be ${side} ${number('limit')}, where it turns on.`);
  return { devices, when, until: `${name} ${offTest(form.test)} ${unit.store(number('offLimit'))}` };
}

function durationsByInput(label: string, text: string): Record<string, number> {
  const entries = text.match(/(?:\d,\d|[^,\s])(?:\d,\d|[^,])*/g)?.map((part) => {
    const [, input, duration = ''] = /^(?:any +)?([^=]+)=([^=]+)$/.exec(part) ?? [];
    if (input === undefined) throw new FieldError(label, 'Write it as in power@solar=1m, motion=2m.');
    return [input.trim(), durationMsOf(label, duration)];
  });
  return Object.fromEntries(entries ?? []);
}

/** Builds the request for an edit. A setting that the user has not changed keeps its stored value, which the form may have rounded. */
export function editOf(rule: Automation, before: Settings, after: Settings): AutomationRequest {
  const keys = [...Object.keys({ ...before, ...after }), 'exclude', 'locations'] as (keyof Settings)[];
  const isSame = (key: keyof Settings): boolean => JSON.stringify(before[key]) === JSON.stringify(after[key]);
  const settings = Object.fromEntries(keys.map((key) => [key, (isSame(key) ? rule : after)[key]]));
  const requireSensors = !(isSame('when') && isSame('until') && isSame('devices'));
  const { staleMs } = rule.hasDefaultStale || !isSame('staleMs') ? after : rule;
  return { ...settings, staleMs, name: rule.name, revision: rule.revision, requireSensors };
}
