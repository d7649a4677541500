import { expect, it } from 'vitest';
import { fieldChanges, metricsLost, ruleOf, settingsOf } from '../../../../../gateway/features/alerts/core/index.ts';

const sensor = (fields: string[], settings = {}) => ({
  device: 'freezer',
  metrics: Object.fromEntries(fields.map((field) => [field, 1])),
  settings,
});

function lostBy(when: string, old: string[], next: string[], settings = {}, device = '*') {
  const rule = ruleOf({ ...settingsOf({ when, device }), silences: [] });
  const changes = fieldChanges(sensor(old, settings), sensor(next));
  return metricsLost(
    rule,
    { device: 'freezer', isSelected: rule.selector.devices[0] !== 'other' },
    changes,
    (field) => field !== 'rssi',
  );
}

it.each([
  ['temperature > 5 or temperature < 0', ['temperature'], ['air_temp'], ['temperature']],
  ['any temperature > 5', ['temperature'], ['air_temp'], []],
  ['any temperature > 5', ['air_temp'], ['humidity'], ['temperature']],
  ['temperature > 5', ['humidity'], [], []],
  ['battery low', ['battery'], [], []],
  ['"température" > 5', ['température'], ['température'.normalize('NFD')], []],
  ['anomaly', ['temperature'], ['probe'], []],
  ['anomaly', ['temperature'], ['rssi'], ['*']],
  ['anomaly', ['rssi'], [], []],
  ['anomaly temperature', ['temperature'], ['probe'], ['temperature']],
])('`%s` on %j, replaced by %j, loses %j', (when, old, next, lost) => {
  expect(lostBy(when, old, next)).toEqual(lost);
});

it('counts a metric that the condition takes from the sensor by name, and no optional one', () => {
  expect(lostBy('a > b@freezer', ['a', 'b'], [], {}, 'other')).toEqual(['b']);
  expect(lostBy('a > b', ['a', 'b'], [], { b: { optional: true } })).toEqual(['a']);
});

it('loses a formula exactly if it depends on a missing field of the same device', () => {
  const settings = {
    twice: { formula: '2 * margin' },
    margin: { formula: '5 - temperature' },
    rise: { formula: 'temp - t@outside' },
  };
  const dependents = { t: [], temp: ['rise'], temperature: ['margin', 'twice'] };
  const raw = Object.keys(dependents);
  for (let subset = 0; subset < 2 ** raw.length; subset++) {
    const kept = raw.filter((_, bit) => subset & (1 << bit));
    const expected = raw.flatMap((field) => (kept.includes(field) ? [] : [field, ...dependents[field]]));
    const { lost } = fieldChanges(sensor([...raw, ...Object.keys(settings)], settings), sensor(kept));
    expect(lost.sort()).toEqual(expected.sort());
  }
});
