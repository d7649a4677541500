import { expect, it } from 'vitest';
import { requestOf, withLabels } from '../../../../dashboards/console/web/pages/automations/form.ts';

it('reads the stale time of each input', () => {
  expect(requestOf({ stale: '1h', staleByInput: 'power@solar = 1 min, any temperature=30s, ' }, 'off')).toMatchObject({
    staleMs: 3_600_000,
    staleMsByInput: { 'power@solar': 60_000, temperature: 30_000 },
  });
  expect(requestOf({ staleByInput: ' ' }, 'off').staleMsByInput).toBeUndefined();
});

it.each([
  [{ staleByInput: '5m' }, 'as in power@solar=1m'],
  [{ staleByInput: 'power=1m motion=2m' }, 'as in power@solar=1m'],
  [{ staleByInput: 'power=5' }, 'The time for power must be a duration'],
  [{ hysteresis: '0,5' }, 'Hysteresis must be a number'],
])('refuses %o', (form, message) => {
  expect(() => requestOf(form, 'off')).toThrow(message);
});

it.each([
  ['Give --until or --hysteresis, not both.', 'Give “Stay on until” or “Hysteresis”, not both.'],
  ["Use --until, as in --until 'a < 27'.", "Use “Stay on until”, as in 'a < 27'."],
  ['fan--for exists. Add --replace to change it.', 'fan--for exists. Remove it first, or choose another name.'],
])('rewords %s', (message, expected) => {
  expect(withLabels(message)).toBe(expected);
});
