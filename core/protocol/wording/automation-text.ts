import { DAYS, dailyOf, type Run, runsOf } from '../automations/automation-runs.ts';
import type { Automation } from '../automations/automations.ts';

const UNITS_MS = { d: 86_400_000, h: 3_600_000, m: 60_000 };
const READING = /([\w.:-]+)@([\w.-]*\w)(?: is (true|false|-?(?:0|[1-9]\d*)(?:\.\d+)?)(?=[,)]|$))?/g;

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
  const { when, devices, exclude, locations, forMs, hysteresis, between, cron } = automation;
  const list = (word: string, items: string[]): string => (items.length > 0 ? ` ${word} ${items.join(', ')}` : '');
  const timed = (words: string, ms: number | undefined): string | undefined =>
    ms ? `${words} ${span(ms)}` : undefined;
  const parts = [
    when && `when ${when}${list('on', devices)}${list('except', exclude)}${list('in', locations)}`,
    timed('after', forMs),
    automation.until && `until ${automation.until}`,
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
export function protectionText({ switch: target, deviceTimerMs, isTimerUncertain }: Automation): string | undefined {
  if (isTimerUncertain && deviceTimerMs !== undefined) return 'may stay on';
  return target && (deviceTimerMs === undefined ? 'no timer' : `off after ${span(deviceTimerMs)}`);
}

/** Looks up a device's display `name`, its metric's `label`, and a formatter for the metric's values; undefined for an unknown device. */
type Lookup = (
  device: string,
  metric: string,
) => { name: string; label: string; text?(value: number | boolean): string } | undefined;

export const outputText = (name: string, label: string): string =>
  /^(Relay|State|)$/.test(label) ? name : `${name} (${label})`;

/**
 * Rewords an automation's reason, problem or warning for console users. Labels replace device and metric names, and advice refers to the
 * console's buttons instead of CLI commands.
 */
export function plainReason(text: string, lookup: Lookup): string {
  return text
    .replace(/^the condition (?:holds|does not hold) \((.+)\)$/, '$1')
    .replace('the condition holds', 'the readings call for it')
    .replace('the condition does not hold', 'not needed now')
    .replace('the condition is pending', 'waiting for its delay')
    .replace(/run `lattice automation resume [^`]+`/g, 'press Resume on the Automations page')
    .replace('Add it again with --replace', 'Edit and save it')
    .replace(/([\w.-]+):([\w.:-]*\w)/g, (all, device, output) => {
      const found = lookup(device, output);
      return found ? outputText(found.name, found.label) : all;
    })
    .replace(READING, (all, metric, device, value) => {
      const found = lookup(device, metric);
      const shown = value ? ` is ${found?.text?.(JSON.parse(value)) ?? value}` : '';
      return found ? `${found.label} at ${found.name}${shown}` : all;
    });
}
