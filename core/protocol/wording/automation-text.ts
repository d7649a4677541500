import type { AutomationFact, AutomationInput, AutomationReading } from '../automations/automation-facts.ts';
import { DAYS, dailyOf, type Run, runsOf } from '../automations/automation-runs.ts';
import type { Automation } from '../automations/automations.ts';
import { outputText } from './words.ts';

const UNITS_MS = { d: 86_400_000, h: 3_600_000, m: 60_000 };
const READINGS_LENGTH_MAX = 120;

/** Formats a duration in the syntax of `--for`. */
export function span(ms: number): string {
  const [unit, unitMs] = Object.entries(UNITS_MS).find(([, each]) => ms > 0 && ms % each === 0) ?? ['s', 1_000];
  return `${ms / unitMs}${unit}`;
}

function runText({ cron, durationMs }: Run): string {
  const { time = cron, days = DAYS } = dailyOf(cron) ?? {};
  return `for ${span(durationMs)} from ${time}${days.length < DAYS.length ? ` on ${days.join(', ')}` : ''}`;
}

/** When an automation is on, for the CLI and the console. */
export function triggerText(automation: Automation): string {
  const { when, until, devices, exclude, locations, forMs, hysteresis, between, cron } = {
    ...automation,
    ...automation.shown,
  };
  const list = (word: string, items: string[]): string => (items.length > 0 ? ` ${word} ${items.join(', ')}` : '');
  const timed = (words: string, ms: number | undefined): string | undefined =>
    ms ? `${words} ${span(ms)}` : undefined;
  const parts = [
    when && `when ${when}${list('on', devices)}${list('except', exclude)}${list('in', locations)}`,
    timed('after', forMs),
    until && `until ${until}`,
    hysteresis && `hysteresis ${hysteresis}`,
    list('between', between).trim(),
    cron && runsOf(automation).map(runText).join(' and '),
    timed('at least', automation.minOnMs),
    timed('at most', automation.maxRunMs),
    timed('off at least', automation.minOffMs),
  ];
  return parts.filter(Boolean).join(', ');
}

/** Describes whether the automation's switch turns itself off if Lattice fails. Undefined if the automation has no switch. */
export function protectionText({ switch: target, offAfterMs, isTimerUncertain }: Automation): string | undefined {
  if (isTimerUncertain && offAfterMs !== undefined) return 'may stay on';
  return target && (offAfterMs === undefined ? 'no timer' : `off after ${span(offAfterMs)}`);
}

/** Looks up a device's display `name`, its metric's `label`, and a formatter for the metric's values; undefined for an unknown device. */
export type Lookup = (
  device: string,
  metric: string,
) => { name: string; label: string; text?(value: number | boolean): string } | undefined;

/**
 * Words a fact, without a final period. Without `lookup`, the result is the text of the API and the CLI. With it, the result is for
 * the console and notifications: it has labels, the reader's units, and buttons instead of commands.
 */
export function factText(fact: AutomationFact, lookup?: Lookup): string {
  return (SENTENCES[fact.kind] as Sentence<AutomationFact['kind']>)(fact, lookup);
}

/** Words the faults of one automation, as in its `problem`. */
export const faultsText = (faults: readonly AutomationFact[], lookup?: Lookup): string =>
  faults.map((fault) => factText(fault, lookup)).join('; ');

/** Words a warning as a whole sentence. */
export const warningText = (fact: AutomationFact, lookup?: Lookup): string =>
  factText(fact, lookup) + ('text' in fact ? '' : '.');

type Readings = { readings?: AutomationReading[] | undefined; more?: number | undefined };
type Sentence<Kind> = (fact: AutomationFact & { kind: Kind }, lookup: Lookup | undefined) => string;

const OBSTACLES = {
  shutdown: 'Lattice was stopped',
  diskFailed: 'the disk cannot be written',
  noBroker: 'no node can accept devices',
  noGateway: 'no gateway can send commands',
};
const CONDITIONS = {
  holds: { api: 'the condition holds', plain: 'the readings call for it' },
  pending: { api: 'the condition is pending', plain: 'waiting for its delay' },
  clear: { api: 'the condition does not hold', plain: 'not needed now' },
};
const REPORTS = { on: 'reports on', off: 'reports off', offline: 'is offline', nothing: 'reports no state' };
const SAVED_COPY = 'This node has no quorum, and uses its saved copy, which may have been changed or removed';

export const SENTENCES: { [Kind in AutomationFact['kind']]: Sentence<Kind> } = {
  notStarted: () => 'not started',
  awaitsSwitch: (fact, lookup) => `waiting until ${deviceName(fact, lookup)} has reported`,
  onSchedule: () => 'on schedule',
  offSchedule: () => 'outside its schedule',
  minOn: (fact, lookup) => withReadings('minimum on time', fact, lookup),
  minOff: (fact, lookup) => withReadings('minimum off time', fact, lookup),
  maxRun: () => 'locked out after the maximum run time',
  noTime: () => 'the time is not known: safe state',
  paused: () => 'paused: safe state',
  removed: () => 'removed: safe state',
  overrideEnded: () => 'the override ended',
  inBand: () => 'between its on and off points, where it stays as it is',
  test: () => 'this is a test',
  hiddenInput: () => 'a sensor has no fresh reading: safe state',
  hiddenReason: () => 'an operator can see why',
  condition: (fact, lookup) =>
    lookup && fact.state !== 'pending' && fact.readings?.length
      ? readingsText(fact, lookup)
      : withReadings(CONDITIONS[fact.state][lookup ? 'plain' : 'api'], fact, lookup),
  manual: ({ by }) => `switched by ${by}`,
  noInput: (fact, lookup) => `${noReading(fact, lookup)}: safe state`,
  loop: ({ changes }) => `stopped after ${changes} changes in a minute: safe state`,
  suspended: ({ obstacle }) => `${OBSTACLES[obstacle]}: safe state`,

  notObeying: (fact, lookup) =>
    `${switchText(fact, lookup)} does not obey: it was switched ${fact.state}, but ${REPORTS[fact.reported]}`,
  recovered: () => 'the switch obeys again',
  commandUnsent: () => 'No gateway has sent the command yet',
  commandUnconfirmed: (fact, lookup) => `${switchText(fact, lookup)} has not confirmed the command`,
  notRunning: (fact) => `${ruleName(fact)} is not running: ${OBSTACLES[fact.obstacle]}`,
  scheduleUnknown: (fact, lookup) =>
    `${ruleName(fact)} cannot follow its schedule, since the time is not known. Connect the machine to the Internet, or ${lookup ? 'set its clock' : 'check its clock and run `lattice time set --to wall`'}`,
  staleInput: (fact, lookup) => `${ruleName(fact)} has ${noReading(fact, lookup)}`,
  stopped: (fact, lookup) =>
    `${ruleName(fact)} was stopped, because it switched too often, perhaps in a loop with another. Fix that, then ${resume(fact, lookup)}`,
  lockedOut: (fact, lookup) =>
    `${ruleName(fact)} is locked out after its maximum run time of ${span(fact.maxRunMs)}. Check why, then ${resume(fact, lookup)}`,
  unconfirmed: (fact, lookup) =>
    `The automation ${lookup ? ruleName(fact) : fact.automation} is unconfirmed. ${SAVED_COPY}`,
  noTimer: (fact, lookup) =>
    `${deviceName(fact, lookup)} has no timer that Lattice can rely on, so it may stay on if Lattice fails. ${ruleName(fact)} still runs. Save it again without the timer, or use another plug`,
  actionFailed: ({ action, error }) => `the ${action} action failed: ${error}`,
  actionMissed: (fact) =>
    `${ruleName(fact)} could not run its ${fact.action} action: ${fact.error.replace(/\.$/, '')}. ${fact.isWaiting ? 'It runs when the device is back' : 'It is not repeated, and this clears when the automation next turns on or off'}`,
  unregistered: ({ broker, error }, lookup) =>
    `The switches could not be registered with ${lookup ? 'a broker' : `the broker ${broker} (${error})`}, so they may stay on if it stops or its disk fails`,
  unsaved: ({ error = 'the disk does not respond' }, lookup) =>
    `The state of the automations cannot be saved${lookup ? '' : ` (${error})`}. They still run, but after a crash they may repeat or miss an action. Check the disk`,
  hiddenFault: () => 'This switch or its automation needs attention. An operator can see why',

  savedCopy: () => `It is unconfirmed. ${SAVED_COPY}`,
  noActor: () => 'No gateway is acting at present',
  timerUncertain: (fact, lookup) => `${deviceName(fact, lookup)} may ignore its timer, and stay on if Lattice fails`,
  switchReplaced: (fact, lookup) =>
    `It still drives the switch that ${deviceName(fact, lookup)} replaced. ${lookup ? 'Edit and save it' : 'Add it again with --replace'}`,
  switchOffline: (fact, lookup) => `${deviceName(fact, lookup)} is offline`,
  lateReadings: (fact, lookup) =>
    `The readings of ${deviceName(fact, lookup)} are over ${fact.ageMs / 1_000} s old when they arrive, and are ignored; check its clock`,
  inputsDropped: ({ devicesMax }) => `Automations watch over ${devicesMax} devices, so values are being dropped`,
  peerOffline: ({ gateway }) =>
    `${gateway} is offline, and has missed this change. If it runs while the other nodes are down, it acts on its old automations`,

  note: ({ text }) => text,
};

const ruleName = ({ automation, label }: { automation: string; label?: string | undefined }): string =>
  label ?? automation;

const deviceName = ({ device }: { device: string }, lookup?: Lookup): string => lookup?.(device, '')?.name ?? device;

const resume = ({ automation }: { automation: string }, lookup?: Lookup): string =>
  lookup ? 'press Resume on the Automations page' : `run \`lattice automation resume ${automation}\``;

const andMore = (count = 0): string => (count > 0 ? ` and ${count} more` : '');

const noReading = ({ inputs, more }: { inputs: AutomationInput[]; more: number }, lookup?: Lookup): string =>
  `no fresh reading of ${inputs.map((each) => inputText(each, lookup)).join(', ')}${andMore(more)}`;

function switchText({ device, output }: { device: string; output: string }, lookup?: Lookup): string {
  const found = lookup?.(device, output);
  return found ? outputText(found.name, found.label) : `${device}:${output}`;
}

function inputText({ device, metric }: AutomationInput, lookup?: Lookup): string {
  const found = lookup?.(device, metric);
  return found ? `${found.label} at ${found.name}` : `${metric}@${device}`;
}

export function readingText(reading: AutomationReading, lookup?: Lookup): string {
  const { device, metric, value } = reading;
  const shown = typeof value === 'string' || value === null ? value : lookup?.(device, metric)?.text?.(value);
  return `${inputText(reading, lookup)} is ${shown ?? value}`;
}

function readingsText({ readings = [], more }: Readings, lookup?: Lookup): string {
  const line = readings
    .map((each) => readingText(each, lookup))
    .join(', ')
    .replace(/[\p{Cc}\s]+/gu, ' ');
  return lookup || line.length <= READINGS_LENGTH_MAX
    ? line + andMore(more)
    : `${line.slice(0, READINGS_LENGTH_MAX - 1)}…`;
}

const withReadings = (text: string, fact: Readings, lookup?: Lookup): string =>
  fact.readings ? `${text} (${readingsText(fact, lookup)})` : text;
