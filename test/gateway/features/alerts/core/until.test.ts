import { expect, it } from 'vitest';
import {
  alertVerdictOf,
  hysteresisWarnings,
  isHeldState,
  type Latest,
  parseThreshold,
  samplesIn,
  settingsOf,
  verdictOf,
  withUntil,
} from '../../../../../gateway/features/alerts/core/index.ts';

const latest =
  (metrics: Record<string, number | null>): Latest =>
  (input) =>
    samplesIn({ metrics }, input);

it.each<[string, string | undefined, Record<string, number>, string | undefined, string]>([
  ['temperature < 15 and room < 19', undefined, { temperature: 15.2 }, undefined, 'room'],
  ['temperature < 15 or room < 19', undefined, { temperature: 15.2 }, 'band', 'room'],
  ['temperature < 15 or room < 19', undefined, { temperature: 16 }, undefined, 'room'],
  ['t > 30', 't < 27', { t: 31 }, 'breach', ''],
  ['t > 30', 't < 27', { t: 27 }, 'band', ''],
  ['t > 30', 't < 27', { t: 26 }, 'clear', ''],
  ['t > 30', 't < 27', {}, undefined, 't'],
  ['t > 30', 'full == 1', { t: 31 }, undefined, 'full'],
  ['t > 30', 'full == 1', { t: 31, full: 1 }, 'clear', ''],
  ['t < 15 and room < 19', 't > 17', { t: 16 }, undefined, 'room'],
  ['any temperature > 30', 'any temperature < 27', { temp1: 31, temp2: 20 }, 'breach', ''],
])('gives %s until %s on %j the level %s', (when, until, metrics, level, unknown) => {
  const verdict = verdictOf(withUntil(parseThreshold(when), until), undefined, latest(metrics));
  expect([verdict.level, verdict.unknown.map(({ metric }) => metric).join()]).toEqual([level, unknown]);
});

it.each([
  ['a > 30 and b > 30', undefined],
  ['a > 30 or b > 30', undefined],
  ['not (a < 30 and b < 30)', undefined],
  ['a > 30 or b > 30', 'a < 27 and b < 27'],
  ['a > 30 and b > 30', 'a < 27 or b < 27'],
])('%s until %s holds a switch, or ends an alert, only if every value of a dead input would', (when, until) => {
  const threshold = withUntil(parseThreshold(when), until);
  const values = [20, 28, 29.5, 30, 31];
  for (const a of values) {
    const possible = values.map((b) => verdictOf(threshold, 1, latest({ a, b })).level);
    const { level } = verdictOf(threshold, 1, latest({ a }));
    expect(level === 'breach' || level === 'band').toBe(!possible.includes('clear'));
    expect(alertVerdictOf(threshold, 1, latest({ a })).level === 'clear').toBe(
      possible.every((each) => each === 'clear'),
    );
  }
});

it.each([
  [{ when: 'temperature < 55 and power@solar > 2000', hysteresis: 300 }, 'cannot serve temperature and power'],
  [{ when: 'temperature > 30 or humidity > 80', hysteresis: 1 }, 'cannot serve'],
  [{ when: 'tank < 55 and solar > 2000', hysteresis: 300 }, 'cannot serve'],
  [{ when: 'temperature < 55 and voltage * current > 2000', hysteresis: 300 }, 'cannot serve'],
  [{ when: 't > 30', until: 't < 27', hysteresis: 1 }, 'not both'],
  [{ when: 't > 30', until: 't < 33' }, 'both start and end'],
  [{ when: 't > 30 and h > 5', until: 't > 27' }, 'both start and end'],
  [{ when: 'door == open', until: 'door == open' }, 'both start and end'],
  [{ when: 'silent', until: 't < 27' }, 'only to a condition on metrics'],
  [{ when: 't > 30', until: 'silent' }, 'compares metrics'],
  [{ when: 'battery low > 3' }, 'no comparison'],
])('refuses %j', (request, problem) => {
  expect(() => settingsOf(request)).toThrow(problem);
});

it.each([
  ['t < 2 or t > 8', 't > 3 and t < 7'],
  ['t > 30', 't <= 30'],
  ['door == on', 'not door'],
  ['battery low', 'not battery low'],
])('accepts %s until %s', (when, until) => {
  expect(settingsOf({ when, until })).toMatchObject({ until, hysteresis: 0 });
});

it.each([
  ['air.temperature < 2 or temperature - dew_point < 1', 1, /^$/],
  ['probe1 < 2 or probe2 < 0', 1, /^$/],
  ['fridge > 8 or freezer > -15', 1, /same unit/],
  ['temperature > 30', 27, /implausible .* 3 °C/],
  ['humidity < 90', 15, /implausible .* 105 %/],
  ['power > 200', 300, /implausible/],
])('accepts %s with a hysteresis of %d, and warns %s', (when, hysteresis, warning) => {
  expect(settingsOf({ when, hysteresis })).toMatchObject({ hysteresis });
  expect(hysteresisWarnings(parseThreshold(when), hysteresis).join()).toMatch(warning);
});

it('distinguishes states from measurements', () => {
  const fields = {
    contact: true,
    mode: 'eco',
    float_switch: 1,
    temperature: 1,
    level: 0,
    temp: 'err',
    door: null,
    cold: true,
  };
  const notes = { settings: { cold: { formula: 'temperature < 2' } } };
  const held = Object.entries(fields).filter(([field, value]) => isHeldState(field, value, notes));
  expect(held.map(([field]) => field)).toEqual(['contact', 'mode', 'float_switch']);
});

it.each(['action', 'click', 'Button1.Action', 'input_event.0.event', 'longpush_0', 'RfReceived.Data'])(
  'does not hold the event %s',
  (field) => {
    for (const value of ['single', true])
      expect(isHeldState(field, value, { roles: { [field]: 'state' } })).toBe(false);
  },
);
