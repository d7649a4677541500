import type { SilenceLimit } from './state.ts';

/** Whether a limit is the device's own, rather than the default for a device whose interval is not known yet. */
export const isKnownLimit = (silence: SilenceLimit | undefined): silence is SilenceLimit & { limitMs: number } =>
  silence?.limitMs != null && (silence.source !== 'learned' || silence.intervalMs !== undefined);

/** Such as "35 minutes" or "3.5 hours". */
export function spanText(ms: number): string {
  const units = Object.entries({ day: 86_400_000, hour: 3_600_000, minute: 60_000 });
  const [unit, unitMs] = units.find(([, each]) => ms >= 2 * each || Math.abs(ms / each - 1) < 0.02) ?? [
    'second',
    1_000,
  ];
  const amount = Number((ms / unitMs).toFixed(1));
  return `${amount} ${unit}${amount === 1 ? '' : 's'}`;
}

/** Describes a limit to the owner. `alarmAfterMs` is the silence after which an alarm fires, if any does. */
export function silenceText({ limitMs, intervalMs, source }: SilenceLimit, alarmAfterMs?: number | null): string {
  const every = intervalMs && `every ${spanText(Math.max(intervalMs, 100)).replace(/^1 /, '')}`;
  const unknown = limitMs === null ? 'May report only when something changes' : 'How often it reports is not known yet';
  const rhythm = every ? `${source === 'declared' ? 'Says that it reports' : 'Reports about'} ${every}` : unknown;
  const set = source === 'set' ? ' (your setting)' : '';
  const limit = limitMs === null ? 'it never counts as silent' : `it counts as silent after ${spanText(limitMs)}${set}`;
  if (alarmAfterMs == null) return `${rhythm}; ${limit}.`;
  const alarm = `you hear after ${spanText(alarmAfterMs)} of silence`;
  return `${rhythm}; ${alarmAfterMs === limitMs ? alarm + set : `${limit}, but ${alarm}`}.`;
}

/** Warns of a rule that waits less long for a device's readings than the device's own limit. */
export function shortWaitWarning(name: string, silence: SilenceLimit | undefined, waitMs: number): string | undefined {
  if (!isKnownLimit(silence) || waitMs >= silence.limitMs) return undefined;
  return `${name} counts as silent only after ${spanText(silence.limitMs)}, so ${spanText(waitMs)} may pass without a reading while it works.`;
}
