import { useState } from 'preact/hooks';
import type { Automation, AutomationRequest } from '../../../../../core/protocol/automations.ts';
import { gateway } from '../../api.ts';
import { FormDialog, SelectField, TextField } from '../../components/index.ts';
import { durationMsOf } from '../alerts/duration.ts';

/** The label and placeholder of each field. */
const FIELDS = {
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
  deviceTimer: ['If Lattice fails, off after', 'no timer'],
} as const;
type Key = keyof typeof FIELDS;
const ROWS: Key[][] = [
  ['name', 'switch'],
  ['when', 'devices'],
  ['until', 'for', 'hysteresis'],
  ['between', 'cron', 'duration'],
  ['minOn', 'minOff', 'maxRun'],
];
const SAFE = [
  ['off', 'Off'],
  ['on', 'On'],
] as const;

export function NewAutomationDialog({
  onSaved,
  onClose,
}: {
  onSaved: (saved: Automation) => void;
  onClose: () => void;
}) {
  const [form, setForm] = useState<Partial<Record<Key, string>>>({});
  const [safe, setSafe] = useState<'on' | 'off'>('off');
  const text = (key: Key): string | undefined => form[key]?.trim() || undefined;
  const list = (key: Key): string[] | undefined => text(key)?.split(/[\s,]+/);
  const ms = (key: Key): number | undefined => (text(key) ? durationMsOf(FIELDS[key][0], form[key] ?? '') : undefined);
  const save = async (): Promise<void> => {
    const body: AutomationRequest = {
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
      deviceTimerMs: ms('deviceTimer'),
      safe,
    };
    onSaved(await gateway<Automation>('/automations', { body }));
  };
  const field = (key: Key) => (
    <TextField
      key={key}
      label={FIELDS[key][0]}
      placeholder={FIELDS[key][1]}
      required={key === 'name' || key === 'switch'}
      value={form[key] ?? ''}
      onInput={(value) => setForm((old) => ({ ...old, [key]: value }))}
    />
  );
  return (
    <FormDialog title="New automation" submitLabel="Create automation" onSubmit={save} onClose={onClose}>
      <p>Give a condition, a schedule or both. This is no safety system: give the device a timeout of its own.</p>
      {ROWS.map((keys) => (
        <div class="field-row" key={keys[0]}>
          {keys.map(field)}
        </div>
      ))}
      <div class="field-row">
        {field('stale')}
        <SelectField label="State without a fresh reading" value={safe} options={SAFE} onChange={setSafe} />
      </div>
      {field('deviceTimer')}
      <p class="hint">A time such as 5m. It uses the timer in a Tasmota, Shelly or Zigbee plug.</p>
    </FormDialog>
  );
}
