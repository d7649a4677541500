import type { Automation } from './automations.ts';

const UNITS_MS = { d: 86_400_000, h: 3_600_000, m: 60_000 };

/** Formats a duration in the syntax of `--for`. */
export function span(ms: number): string {
  const [unit, unitMs] = Object.entries(UNITS_MS).find(([, each]) => ms > 0 && ms % each === 0) ?? ['s', 1_000];
  return `${ms / unitMs}${unit}`;
}

/** When an automation is on, for the CLI and the console. */
export function triggerText(automation: Automation): string {
  const { when, devices, exclude, locations, forMs, hysteresis, between, cron, durationMs = 0 } = automation;
  const list = (word: string, items: string[]): string => (items.length > 0 ? ` ${word} ${items.join(', ')}` : '');
  const timed = (words: string, ms: number | undefined): string | undefined =>
    ms ? `${words} ${span(ms)}` : undefined;
  const parts = [
    when && `when ${when}${list('on', devices)}${list('except', exclude)}${list('in', locations)}`,
    timed('after', forMs),
    automation.until && `until ${automation.until}`,
    hysteresis && `hysteresis ${hysteresis}`,
    list('between', between).trim(),
    cron && `for ${span(durationMs)} from ${cron}`,
    timed('at least', automation.minOnMs),
    timed('at most', automation.maxRunMs),
    timed('off at least', automation.minOffMs),
  ];
  return parts.filter(Boolean).join(', ');
}

/** What a switch that is on does if Lattice fails. Undefined for an automation without one. */
export function protectionText({ switch: target, deviceTimerMs }: Automation): string | undefined {
  return target && (deviceTimerMs === undefined ? 'no timer' : `off after ${span(deviceTimerMs)}`);
}
