import type { AutomationRequest } from '../../../../../core/protocol/automations.ts';
import { durationMsOf } from '../alerts/duration.ts';

/** The label and placeholder of each field. */
export const FIELDS = {
  name: ['Name', 'fan'],
  switch: ['Switch', 'plug-fan, or strip:2'],
  when: ['Condition', 'temperature > 30'],
  until: ['Stay on until', 'temperature < 27'],
  devices: ['Sensors', 'greenhouse, bed-*'],
  for: ['Must hold for', '0'],
  hysteresis: ['Hysteresis', 'default'],
  between: ['Only between', '22:00-06:00'],
  cron: ['Cron schedule', '0 6 * * *'],
  duration: ['Length of each run', '10m'],
  minOn: ['Minimum on time', 'none'],
  minOff: ['Minimum off time', 'none'],
  maxRun: ['Maximum run time', 'none'],
  stale: ['A reading is stale after', '15m'],
  staleByInput: ['Except for these readings', 'power@solar=1m, motion=2m'],
  deviceTimer: ['If Lattice fails, off after', 'no timer'],
} as const;
export type Key = keyof typeof FIELDS;
export type Form = Partial<Record<Key, string>>;

const KEY_BY_FLAG: Record<string, Key> = {
  '--when': 'when',
  '--until': 'until',
  '--device': 'devices',
  '--for': 'for',
  '--hysteresis': 'hysteresis',
  '--between': 'between',
  '--cron': 'cron',
  '--duration': 'duration',
  '--stale': 'staleByInput',
};

/** Throws an error that names the invalid field. */
export function requestOf(form: Form, safe: 'on' | 'off'): AutomationRequest {
  const text = (key: Key): string | undefined => form[key]?.trim() || undefined;
  const list = (key: Key): string[] | undefined => text(key)?.split(/[\s,]+/);
  const ms = (key: Key): number | undefined => (text(key) ? durationMsOf(FIELDS[key][0], form[key] ?? '') : undefined);
  if (Number.isNaN(Number(text('hysteresis') ?? 0))) throw new Error('Hysteresis must be a number such as 0.5.');
  return {
    name: text('name') ?? '',
    switch: text('switch'),
    when: text('when'),
    until: text('until'),
    devices: list('devices'),
    forMs: ms('for'),
    hysteresis: text('hysteresis') ? Number(form.hysteresis) : undefined,
    between: list('between'),
    cron: text('cron'),
    durationMs: ms('duration'),
    minOnMs: ms('minOn'),
    minOffMs: ms('minOff'),
    maxRunMs: ms('maxRun'),
    staleMs: ms('stale'),
    staleMsByInput: durationsByInput(text('staleByInput')),
    deviceTimerMs: ms('deviceTimer'),
    safe,
  };
}

function durationsByInput(text: string | undefined): Record<string, number> | undefined {
  const [label, example] = FIELDS.staleByInput;
  const entries = text
    ?.split(',')
    .filter(Boolean)
    .map((part): [string, number] => {
      const [, input, duration = ''] = /^(?:any +)?([^=]+)=([^=]+)$/.exec(part.trim()) ?? [];
      if (input === undefined) throw new Error(`Fill in “${label}” as in ${example}.`);
      return [input.trim(), durationMsOf(`The time for ${input.trim()}`, duration)];
    });
  return entries && Object.fromEntries(entries);
}

/** Rewords a gateway's refusal, which names command-line flags, with the labels of the form. */
export function withLabels(message: string): string {
  return message
    .replace('Add --replace to change it.', 'Remove it first, or choose another name.')
    .replace(/as in --[a-z-]+ /g, 'as in ')
    .replace(/(?<!\S)--[a-z-]+/g, (flag) => (KEY_BY_FLAG[flag] ? `“${FIELDS[KEY_BY_FLAG[flag]][0]}”` : flag));
}
