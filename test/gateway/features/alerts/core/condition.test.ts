import { describe, expect, it } from 'vitest';
import { codeOf } from '../../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { ALERT_CONDITIONS, matchesPattern as matches } from '../../../../../core/protocol/index.ts';
import { levelOf, parseCondition, settingsOf } from '../../../../../gateway/features/alerts/core/index.ts';

describe('parseCondition', () => {
  it.each([
    ['temperature>-15', { metric: 'temperature', operator: '>', limit: -15 }],
    [' "air temp" <= 1e2 ', { metric: 'air temp', operator: '<=', limit: 100 }],
    ['door = ON', { metric: 'door', operator: '==', limit: 1 }],
    ["mode != 'Eco mode'", { operator: '!=', limit: 'eco mode' }],
    ['disk >= 80%', { kind: 'disk', limit: 80 }],
    ['disk > 80', { kind: 'threshold', metric: 'disk' }],
    ['silent > 1', { kind: 'threshold', metric: 'silent' }],
    ['probe-1/a > 1', { metric: 'probe-1/a' }],
    ['mode == eco-2', { limit: 'eco-2' }],
    ['(t > −5)', { metric: 't', limit: -5 }],
    ['abs(t) > 5', { isSimple: false, inputs: [{ metric: 't' }] }],
    ['t@outside > 5', { isSimple: false, inputs: [{ metric: 't', device: 'outside' }] }],
    ['a+b > 5', { inputs: [{ metric: 'a' }, { metric: 'b' }] }],
    ['door = on and t > 1', { checks: [{ operator: '==', limit: 1 }, { limit: 1 }] }],
    ['change(weight,1h)<-2', { checks: [{ limit: -2, inputs: [{ window: { fn: 'change', span: 3_600_000 } }] }] }],
    ['mean(any temperature, 10 min) > @max', { isPerField: true, attributes: ['max'], checks: [{ hysteresis: 0.5 }] }],
    ['change(temperature, 1h) > 0.3', { checks: [{ hysteresis: 0 }] }],
    ['count(pump, today) >= 20', { inputs: [{ metric: 'pump', window: { span: 'today' } }] }],
    ['count(event == swarm, 1d) > 1', { inputs: [{ metric: 'event', window: { test: { limit: 'swarm' } } }] }],
    ['max(t, 1h30m) > min(t, 1e3)', { inputs: [{ window: { span: 5_400_000 } }, { metric: 't' }] }],
    ['any > 1', { metric: 'any' }],
    ['mode == eco', { limit: 'eco' }],
    ['anomaly CO2', { kind: 'anomaly', metric: 'CO2' }],
    ['Node  Down', { kind: 'node down' }],
  ])('reads %s', (text, condition) => {
    const parsed = parseCondition(text);
    const simple = parsed.kind === 'threshold' && parsed.isSimple && { ...parsed.checks[0], ...parsed.inputs[0] };
    expect({ ...parsed, ...simple }).toMatchObject(condition);
  });

  it('reads every example', () => {
    expect(ALERT_CONDITIONS.map(({ when }) => parseCondition(when).kind).join()).toBe(
      'threshold,silent,anomaly,node down,disk,readings dropped,store unreachable,threshold,automation fault,site silent,site alert',
    );
  });

  it.each([
    ['t => 5', '   ^', 'Compare with'],
    ['t > 5C', '     ^', 'takes no unit'],
    ['t == 1,5', '      ^', 'decimals'],
    ['t >', '   ^', 'a number'],
    ['> 5', '^', 'a metric'],
    ['any temperature < 2 and', '                    ^', 'an operator'],
    ['air temp > 5', '    ^', 'backquotes'],
    ['t == "on', '        ^', 'Unclosed quote'],
    ['change(t) > 1 °F', '^', 'a metric and a duration'],
    ['mean(t, 10) > 1', '^', 'a metric and a duration'],
    ['mean(t, 32d) > 1', '        ^', 'from 1s to 31d'],
    ['mean(a + b, 1h) > 1', '^', 'one metric'],
    ['max(mean(t, 1m), 1h) > 1', '^', 'one metric'],
  ])('points at the fault in %s', (text, caret, problem) => {
    expect(() => parseCondition(text)).toThrow(`\n  ${text}\n  ${caret}\n`);
    expect(() => parseCondition(text)).toThrow(problem);
  });

  it.each([
    ['t > "warm"', 'a number'],
    ['silent 5m', '--for'],
    ['disk < 10%', 'in use'],
    ['change(t, 1h)', 'Expected a comparison'],
  ])('refuses %s', (text, problem) => expect(() => parseCondition(text)).toThrow(problem));

  it('parses or refuses any text, and stores a form that means the same (seed alerts)', () => {
    const random = seededRandom('alerts');
    const parts = [
      ' ',
      '\n',
      '\0',
      '"',
      "'",
      '>',
      '<',
      '=',
      '!',
      '-',
      '1',
      '.',
      '%',
      'e',
      'disk',
      'any temperature',
      ' or ',
      '(',
      ')',
      'anomaly',
      'silent',
      't',
    ];
    for (let round = 0; round < 3_000; round++) {
      const when = Array.from({ length: random.below(7) }, () => parts[random.below(parts.length)]).join('');
      let stored: string;
      try {
        stored = settingsOf({ when }).when;
      } catch (error) {
        expect(codeOf(error), when).toBe('ALERT_RULE_INVALID');
        continue;
      }
      expect(parseCondition(stored), when).toEqual(parseCondition(when));
    }
  });
});

it.each([
  ['<', 10, 2, [9.9, 10, 11.9, 12, 'low', true], ['breach', 'band', 'band', 'clear', undefined, 'breach']],
  ['>=', 0.3, 0.1, [0.3, 0.25, 0.2], ['breach', 'band', 'clear']],
  ['>', 0, 0, [0.1, 0], ['breach', 'clear']],
  ['==', 1, 0, [true, 'ON', 1, 'off', 'unavailable'], ['breach', 'breach', 'breach', 'clear', undefined]],
] as const)('gives the levels for %s %d', (operator, limit, hysteresis, values, levels) => {
  expect(values.map((value) => levelOf({ operator, limit }, hysteresis, value))).toEqual(levels);
});

it('matches whole names', () => {
  const patterns = ['*', 'a*', '*.c', 'a*b*c', 'ab.c', 'ab', 'ab.*.c', 'a.*', '*b'];
  expect(patterns.filter((pattern) => matches(pattern, 'ab.c'))).toEqual(patterns.slice(0, 5));
});
