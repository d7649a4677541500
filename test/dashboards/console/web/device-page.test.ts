import { expect, it } from 'vitest';
import { INPUT_STATUS } from '../../../../core/protocol/device-meta.ts';
import { stateColor } from '../../../../dashboards/console/web/chart/states.ts';
import { refusalsOf, type Shadow, valueLines } from '../../../../dashboards/console/web/pages/devices/shadow-text.ts';

it("draws only an input's ok in green", () => {
  const colors = (metric: string, ...states: string[]) =>
    states.map((state, lane) => stateColor(metric, state, states, lane));
  expect(colors('tank_status', 'timed out', ...Object.values(INPUT_STATUS))).toEqual(['--bad', '--ok', '--idle']);
  expect(colors('tank_status', 'timed out')).toEqual(['--series-1']);
  expect(colors('mode', 'heat', 'cool')).toEqual(['--series-0', '--series-1']);
});

it('reports a refusal only while it concerns the desired value', () => {
  const refusals = (refused: unknown) => [
    ...refusalsOf({ version: 4, state: { reported: { refused }, delta: { rate: 0 } } } as Shadow),
  ];
  const refusal = { setting: 'rate', reason: 'too low' };
  expect(refusals([{ ...refusal, version: 4 }])).toEqual([['rate', 'too low']]);
  expect(refusals([{ ...refusal, version: 3 }])).toEqual([]);
  expect(refusals([refusal, { ...refusal, setting: 'applied' }])).toEqual([['rate', 'too low']]);
  for (const other of [undefined, null, 7, 'rate', [null, { setting: 1 }]]) expect(refusals(other)).toEqual([]);
});

it.each([
  [-18, ['-18']],
  ['-18', ['“-18”']],
  ['eco', ['eco']],
  ['', ['“”']],
  [{}, ['none']],
  [[1, 2], ['1, 2']],
  [
    { fan: { on: true, days: ['Mon', 'Tue'] }, steps: [{ at: 6 }] },
    ['fan.on: true', 'fan.days: Mon, Tue', 'steps.0.at: 6'],
  ],
])("words the shadow's value %j", (value, lines) => expect(valueLines(value)).toEqual(lines));
