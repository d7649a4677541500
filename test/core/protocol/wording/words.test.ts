import { expect, it } from 'vitest';
import { statesOfClass, stateWord, valueWord } from '../../../../core/protocol/index.ts';

it.each([
  ['contact', 'closed/open'],
  ['binary_sensor.door_contact', 'on/off'],
  ['binary_sensor.back_door', 'open/closed'],
  ['doorClosed', 'closed/open'],
  ['door_not_closed', 'on/off'],
  ['switch.garage_door', 'on/off'],
  ['outdoor', 'on/off'],
  ['leak_2', 'wet/dry'],
  ['gas_leak', 'detected/clear'],
  ['lock', 'on/off'],
])('reads the name %s as %s', (metric, states) => {
  expect([true, false].map((isOn) => stateWord(metric, isOn)).join('/')).toBe(states);
});

it('prefers a declaration to the name, and words a number only with one', () => {
  expect(stateWord('contact', true, statesOfClass('door'))).toBe('open');
  expect([statesOfClass(''), valueWord('moisture', 0), valueWord('float', 2, 'full/low')].join('')).toBe('');
  expect(valueWord('float', 0, 'full/low')).toBe('low');
});
