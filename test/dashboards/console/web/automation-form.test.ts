import { afterEach, expect, it } from 'vitest';
import { type Automation, automationRequestSchema } from '../../../../core/protocol/automations/automations.ts';
import {
  editOf,
  type Form,
  formOf,
  NEW_FORM,
  type Rows,
  settingsOf,
} from '../../../../dashboards/console/web/pages/automations/form.ts';
import { chosenUnits } from '../../../../dashboards/console/web/units.ts';

const ROWS = [{ id: 'air', values: { temperature: 20, contact: true, 'probe 1': 3, mode: 'eco' } }] as unknown as Rows;
const FAN: Form = {
  ...NEW_FORM,
  time: '06:00',
  switch: 'fan:relay',
  sensor: 'air',
  metric: 'temperature',
  limit: '30',
  offLimit: '27',
};
const LIMITS = {
  minOnMs: 1_500,
  maxRunMs: 5_400_001,
  between: ['22:00-06:00', '9:00-10:00'],
  safe: 'on',
  deviceTimerMs: 60_000,
};
const ruleOf = (settings: object) =>
  automationRequestSchema.parse({ name: 'a', switch: 'fan:relay', devices: ['air'], revision: 'r', ...settings });

function edited(rule: object, change: Partial<Form>) {
  const form = formOf(rule, ROWS);
  const request = editOf(rule as Automation, settingsOf(form, ROWS), settingsOf({ ...form, ...change }, ROWS));
  return automationRequestSchema.parse(request);
}

afterEach(() => {
  chosenUnits.own = undefined;
});

it.each([
  ['thermostat', { when: 'temperature>30.123456789', until: 'temperature < -0.7', ...LIMITS }],
  [
    'follow',
    { when: 'temperature >= 1', hysteresis: 0.333333333, forMs: 61_000, staleMsByInput: { temperature: 90_000 } },
  ],
  ['follow', { when: 'contact == false', hysteresis: 0 }],
  ['follow', { when: '"probe 1" < 2', deviceTimerMs: 0 }],
  ['schedule', { cron: '05 6 * * 7,1', durationMs: 600_000, when: 'temperature < 30' }],
  ['schedule', { cron: '0 6 * * *', durationMs: 1_000, devices: [] }],
  [
    'schedule',
    { cron: '0 6 * * 1', devices: [], durationMs: 1_000, moreRuns: [{ cron: '30 18 * * 1', durationMs: 1_500 }] },
  ],
  ['custom', { cron: '0 6 * * 1', durationMs: 1_000, moreRuns: [{ cron: '30 18 * * 2', durationMs: 1_500 }] }],
  ['custom', { cron: '*/5 6 * * *', durationMs: 1_000, when: 'temperature < 30' }],
  ['custom', { when: 'temperature > 30', until: 'contact == true' }],
  ['custom', { when: 'temperature > 30', exclude: ['x'], locations: ['Barn, east'] }],
  ['custom', { when: 'temperature > 30', devices: ['air', 'bed-*'], ...LIMITS }],
  ['custom', { when: 'temperature > 30 or mode == "eco"', switch: undefined }],
  ['custom', { when: 'co2 > 900' }],
])('opens as %s, and a new name changes nothing else of %j', (kind, settings) => {
  const rule = ruleOf(settings);
  for (const system of ['metric', 'us'] as const) {
    chosenUnits.own = system;
    expect(formOf(rule, ROWS).kind).toBe(kind);
    expect(edited(rule, { label: 'Fan 1' })).toEqual({ ...rule, label: 'Fan 1', requireSensors: false });
  }
});

it('converts a limit as a temperature, and a margin as a difference', () => {
  chosenUnits.own = 'us';
  const rule = ruleOf({ when: 'temperature > 30', hysteresis: 5 });
  expect(formOf(rule, ROWS)).toMatchObject({ limit: '86', hysteresis: '9' });
  expect(edited(rule, { limit: '95 °F', hysteresis: '1,8' })).toMatchObject({
    when: 'temperature > 35',
    hysteresis: 1,
  });
});

it('leaves the timer and the margin to the gateway, unless the user turns the timer off', () => {
  const schedule = settingsOf({ ...FAN, kind: 'schedule', durationMs: '10 min' }, ROWS);
  expect([schedule.deviceTimerMs, schedule.hysteresis]).toEqual([undefined, undefined]);
  expect(edited(ruleOf({ when: 'temperature > 30' }), { deviceTimerMs: 'never' }).deviceTimerMs).toBe(0);
});

it('drops the settings of the former kind', () => {
  const rule = ruleOf({ when: 'temperature > 30', until: 'temperature < 27', locations: ['Barn'] });
  expect(edited(rule, { kind: 'schedule', time: '06:00', durationMs: '10 minutes' })).toEqual(
    ruleOf({ cron: '0 6 * * *', durationMs: 600_000, devices: [], requireSensors: true }),
  );
});

it('reads the stale time of each input', () => {
  const { staleMsByInput } = settingsOf(
    { ...FAN, staleMsByInput: 'power@solar = 1,5 min, any temperature=30s, ' },
    ROWS,
  );
  expect(staleMsByInput).toEqual({ 'power@solar': 90_000, temperature: 30_000 });
});

it.each<[Partial<Form>, string, string]>([
  [{ staleMsByInput: '5m' }, 'Except for these readings', 'as in power@solar=1m'],
  [{ staleMsByInput: 'power=1m motion=2m' }, 'Except for these readings', 'as in power@solar=1m'],
  [{ staleMsByInput: 'power=5' }, 'Except for these readings', 'must be a duration'],
  [{ offLimit: '31' }, 'offLimit', 'below 30'],
  [{ test: '<' }, 'offLimit', 'above 30'],
  [{ limit: '' }, 'limit', 'must be a number'],
  [{ sensor: 'gone' }, 'sensor', 'Choose a sensor'],
  [{ kind: 'schedule', days: [] }, 'time', 'one day'],
])('refuses %o', (change, field, text) => {
  const error = expect.objectContaining({ field, message: expect.stringContaining(text) });
  expect(() => settingsOf({ ...FAN, ...change }, ROWS)).toThrow(error);
});
