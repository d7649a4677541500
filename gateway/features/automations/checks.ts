import { LatticeError, type Part, phrase } from '../../../core/base/errors/index.ts';
import { DAYS, dailyOf, finalState, runsOf } from '../../../core/protocol/automations/automation-runs.ts';
import { span } from '../../../core/protocol/wording/automation-text.ts';
import { checkThreshold, readsField } from '../alerts/core/index.ts';
import { refuse } from './actions.ts';
import { type Directory, inputName, inputsFrom, thresholdOf } from './core/condition.ts';
import { storedTopic } from './core/route.ts';
import { keyOf, type Rule, switchName, switchOfRule, type Target } from './core/rule.ts';
import { Schedule } from './core/schedule.ts';

/** What a plug measures of its own load, and so changes when it switches. */
const LOAD_METRIC = /^(apparent_|reactive_)?(power|current)$/;

/** Throws AUTOMATION_INVALID or ALERT_RULE_INVALID if a rule's settings make no sense together. */
export function checkRule(rule: Rule, timeZone: string): void {
  const { when, cron, between, target, devices, hysteresis, forMs, durationMs } = rule;
  const threshold = thresholdOf(rule);
  new Schedule(rule, timeZone);
  const hasOwnInputs = threshold?.inputs.some(({ device }) => device === undefined) ?? false;
  if (when === undefined && cron === undefined && between.length === 0)
    refuse(phrase`Give --when, --at, --between or --cron.`);
  if (!switchOfRule(rule) && rule.onEnter.length + rule.onLeave.length === 0)
    refuse(phrase`Give --switch, --on-enter or --on-leave.`);
  if (threshold?.attributes) refuse('Only an alert rule can read an attribute. Write the limit as a number.');
  if (hasOwnInputs && devices.length === 0) refuse(phrase`Name the sensor with --device.`);
  if (when === undefined && (devices.length > 0 || hysteresis !== undefined || rule.until !== undefined || forMs > 0))
    refuse(phrase`--device, --for, --until and --hysteresis need --when.`);
  if (hysteresis && threshold?.checks.every(({ operator }) => operator === '==' || operator === '!='))
    refuse('Hysteresis applies only to >, >=, < and <=.');
  if (threshold !== undefined) checkThreshold(threshold, hysteresis);
  const inputs = threshold?.inputs.map(inputName) ?? [];
  for (const name of Object.keys(rule.staleMsByInput ?? {}))
    if (!inputs.includes(name))
      refuse(phrase`--stale names ${name}, but the condition uses ${inputs.join(', ') || 'nothing'}.`);
  if (rule.deviceTimerMs) {
    if (finalState(rule) === 'on')
      refuse("A device's timer switches it off, so it cannot be used with the safe state on.");
    if (!switchOfRule(rule)) refuse(phrase`--device-timer needs --switch.`);
    if (target) checkTimer(target);
  }
  if (cron === undefined && rule.moreRuns?.length) refuse(phrase`Further times need a first one in --cron.`);
  if ((cron === undefined) !== (durationMs === undefined))
    refuse(phrase`A start time and --duration go together, as in ${{ advice: '--duration ' }}10m.`);
  if (rule.minOnMs > (rule.maxRunMs ?? rule.minOnMs)) refuse('The minimum on time exceeds the maximum run time.');
}

/** Throws AUTOMATION_INVALID if the switch lacks the timer that the user has asked for. */
export function checkTimer({ device, timer }: Target): void {
  if (timer === undefined)
    refuse(
      `${device} has no timer that Lattice can set. A Pi with an updated shim, Tasmota from 13.4, Shelly from Gen 2 and some Zigbee plugs have one, but not those made by Tuya.`,
    );
}

/** Throws METRIC_UNKNOWN if the rule names a sensor or a metric that has never reported. */
export function checkSensors(rule: Rule, directory: Directory & { names(): string[] }): void {
  const absent = rule.devices.find((device) => !device.includes('*') && directory.entry(device) === undefined);
  if (absent !== undefined) throw new LatticeError('METRIC_UNKNOWN', `There is no sensor named ${absent}.`);
  for (const input of thresholdOf(rule)?.inputs ?? []) {
    const isReported = directory.names().some((device) => {
      const entry = inputsFrom(rule, device, directory).includes(input) && directory.entry(device);
      return entry && Object.keys(entry.metrics).some((field) => readsField(input, field, entry));
    });
    if (!isReported) throw new LatticeError('METRIC_UNKNOWN', `No chosen sensor reports ${inputName(input)}.`);
  }
}

/** Why the rule cannot run beside the others: it shares a switch with one, or closes a loop. */
export function conflictOf(rule: Rule, others: readonly Rule[], directory: Directory): Part[] | undefined {
  for (const other of others) {
    if (rule.awaitedSwitch !== undefined && rule.awaitedSwitch === other.awaitedSwitch)
      return [`The automation ${other.label ?? other.name} already waits to switch ${rule.awaitedSwitch}.`];
    const [owner, user] = rule.target !== undefined && commands(other, rule, directory) ? [rule, other] : [other, rule];
    if (owner.target !== undefined && commands(user, owner, directory))
      return phrase`The automation ${other.label ?? other.name} already switches ${switchName(owner.target)}. ${adviceFor(rule, other)}`;
  }
  const triggers = ({ target }: Rule, next: Rule): boolean =>
    target !== undefined &&
    inputsFrom(next, target.device, directory).some(
      ({ metric }) => metric === target.output || LOAD_METRIC.test(metric),
    );
  // A breadth-first search: the iterator also visits the paths that are added meanwhile.
  const paths = new Map([[rule, [rule.name]]]);
  for (const [last, path] of paths) {
    if (triggers(last, rule))
      return phrase`This would form a loop, each switch triggering the next: ${[...path, rule.name].join(' → ')}.`;
    for (const next of others) if (!paths.has(next) && triggers(last, next)) paths.set(next, [...path, next.name]);
  }
  return undefined;
}

/** Advice on merging two conflicting automations into one. */
function adviceFor(rule: Rule, other: Rule): string | Part[] {
  const share = (...keys: (keyof Rule)[]) =>
    keys.every((key) => JSON.stringify(rule[key]) === JSON.stringify(other[key]));
  const again = (change: string): Part => ({ advice: ` Add ${other.name} again with --replace and ${change}` });
  if (keyOf(rule) !== keyOf(other)) return 'Edit or remove that one.';
  const isTimesOnly = rule.when === undefined || share('when', 'devices');
  if (isTimesOnly && rule.cron && other.cron)
    return ['Edit that one, and add a time.', again(`all its times: ${timeFlags(other, rule)}`)];
  if (isTimesOnly && rule.between[0] && other.between[0] && share('cron'))
    return [
      'Edit that one, and list both windows, with a comma.',
      again(`both windows: --between ${[...other.between, ...rule.between]}`),
    ];
  if (rule.when && other.when && share('cron', 'between'))
    return phrase`Give that one a custom condition that joins both, as in temperature@SENSOR > 30 or humidity@OTHER > 80${other.until ? ', and join the conditions that end it with "and"' : ''}.${again('the new --when.')}`;
  return 'A switch has one automation, which is on only while both its schedule and its condition allow. Edit or remove that one.';
}

/** The command-line flags (`--at` or `--cron`, with `--duration`) that reproduce the schedules of all these rules. */
export function timeFlags(...rules: Rule[]): string {
  const runs = rules.flatMap(runsOf);
  const isDaily = runs.every(({ cron }) => dailyOf(cron)?.days.length === DAYS.length);
  const start = (cron: string): string => (isDaily ? `--at ${dailyOf(cron)?.time}` : `--cron '${cron}'`);
  return [...new Set(runs.map(({ cron, durationMs }) => `${start(cron)} --duration ${span(durationMs)}`))].join(' ');
}

/** Whether a rule commands another's switch, itself or by an action. */
function commands(rule: Rule, owner: Rule, directory: Directory): boolean {
  const { target } = owner;
  if (keyOf(rule) === keyOf(owner)) return true;
  return [...rule.onEnter, ...rule.onLeave].some((action) => {
    if (action.kind === 'call')
      return action.method === 'gpio' && action.device === target?.device && action.params['output'] === target.output;
    if (action.kind !== 'publish' || target?.commands === undefined) return false;
    const { on, off } = target.commands;
    // Tasmota ignores case, and POWER is POWER1. A JSON payload may address another output on the same topic.
    const folded = (topic: string): string => topic.toLowerCase().replace(/\/power1$/, '/power');
    return (
      folded(storedTopic(action, directory)) === folded(on.topic) &&
      (!on.payload.startsWith('{') || [on.payload, off.payload].includes(action.payload))
    );
  });
}
