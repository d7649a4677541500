import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import {
  evaluate,
  parseExpression,
  referenceText,
  renameDevice,
  type Value,
} from '../../../../core/protocol/expression/index.ts';
import { SEED } from '../../../support/seed.ts';
import { cases } from '../../../support/tier.ts';

function run(text: string, inputs: Record<string, Value> = {}): Value {
  const { root, references } = parseExpression(text);
  const values = new Map(Object.entries(inputs));
  return evaluate(root, (index) => values.get(referenceText(references[index] ?? { metric: '' })));
}

describe('an expression', () => {
  it.each<[string, Value]>([
    ['1 + 2 * 3 - 4 / 2', 5],
    ['10 - 3 - 2', 5],
    ['-2 ^ 2', -4],
    ['2 ** 3 ** 2', 512],
    ['2 ^ -1', 0.5],
    ['t-1', 19],
    ['7 % 4 + .5e1', 8],
    ['not t > 30', 1],
    ['!(t > 10) || t == 20 && !false', 1],
    ['t < 0 and not t > 30 or true', 1],
    ['NOT t > 5 OR not not t != 20', 0],
    ['t > 30 ? 1 : t > 10 ?.5 : 3', 0.5],
    ['state == "ON" and state != \'OFF\'', 1],
    ['round(1.005, 2) + round(-2.5)', 1.01 - 3],
    ['clamp(t, 0, 10) + min(3, 1, 2) + max(t, 1) + avg(1, 3) + abs(-1)', 34],
    ['sqrt(16) + pow(2, 3) + ln(exp(2)) + log10(1000) + floor(1.5) + ceil(1.5)', 20],
    ['(state ? 2 : 0) + state * 10 + (state == true) + (state == "on") + (state != "heat")', 15],
    ['missing > 1 and t < 0', 0],
    ['missing > 1 or t > 0', 1],
    ['t > 0 ? 1 : missing', 1],
  ])('%s is %s', (text, value) => expect(run(text, { t: 20, state: 'ON' })).toBe(value));

  it.each([
    ...['1 / 0', '0 / 0', '1 % 0', 'min(1 / 0, 5)', '1 / 0 > 5', 'sqrt(-1)', 'ln(0)', 'exp(1000)', 'clamp(1, 2, 0)'],
    ...[
      'missing + 1',
      'not missing',
      'missing and true',
      'missing ? 1 : 1',
      'missing == missing',
      'state + 1',
      'state != 1',
    ],
    ...['constructor', '__proto__.x', 'this'],
  ])('%s is unknown', (text) => expect(run(text, { state: 'auto' })).toBeUndefined());

  it('reads the names that devices use', () => {
    const text =
      'DS18B20-1.temperature-air.temperature + power.0@plug-1 - `a b`@`-x` + notes + order + température + notes';
    expect(parseExpression(text).references).toEqual([
      { metric: 'DS18B20-1.temperature' },
      { metric: 'air.temperature' },
      { metric: 'power.0', device: 'plug-1' },
      { metric: 'a b', device: '-x' },
      { metric: 'notes' },
      { metric: 'order' },
      { metric: 'température' },
    ]);
  });

  it('renames a device, and nothing else', () => {
    expect(renameDevice('a@a + b@`a` + a@ab + (s == "x@a")', 'a', 'b-')).toBe('a@`b-` + b@`b-` + a@ab + (s == "x@a")');
  });

  it.each<[string, number, string]>([
    ['', 0, 'Expected a number or a metric'],
    ['t +', 3, 'Expected a number or a metric'],
    ['t and', 2, 'Expected an operator'],
    ['t = 5', 2, 'Compare with =='],
    ['t * 1,5', 5, 'decimals with a point'],
    ['t > 30C', 6, 'takes no unit'],
    ['2 < t < 8', 8, 'do not chain'],
    ['(t + 1', 6, 'or )'],
    ['1 + not t', 4, 'parentheses'],
    ['p@plug-1-p@plug-2', 10, 'spaces around a minus'],
    ['DS18B20#01', 7, 'backquotes'],
    ['t["constructor"]', 1, 'backquotes'],
    ['1 + constructor(1)', 4, 'Unknown function'],
    ['dew_point(t)', 0, 'dew_point(temperature, humidity)'],
    ['max(1 2)', 6, 'a comma'],
    ['t; 1', 1, 'an operator'],
    ['t & 1', 2, 'an operator'],
    ['1e999', 0, 'not finite'],
    [`${'('.repeat(40)}1`, 32, 'more than 32 levels'],
  ])('refuses %j with a caret at %d', (text, at, message) => {
    expect(() => parseExpression(text)).toThrow(message);
    expect(() => parseExpression(text)).toThrow(`\n  ${text}\n  ${' '.repeat(at)}^\n`);
  });

  it('refuses a long text', () => expect(() => parseExpression('1+'.repeat(600))).toThrow('longer than 1000'));

  it(`is parsed or refused with a code, whatever the text (seed ${SEED})`, async () => {
    const token = fc.constantFrom(
      ...'a b.c 1 2.5e - + * ^ / ( ) , ? : < == ! not and or @ ` " . [ min( \\ é'.split(' '),
      ' ',
    );
    const property = fc.property(fc.array(token, { maxLength: 12 }), (tokens) => {
      let value: Value;
      try {
        value = run(tokens.join(''), { a: 2 });
      } catch (error) {
        return error instanceof LatticeError && error.code === 'USAGE' && error.message.includes('^\n');
      }
      return typeof value !== 'number' || Number.isFinite(value);
    });
    await fc.assert(property, { seed: SEED, numRuns: cases(3_000) });
  });

  it(`keeps the value of a tree that is printed with the fewest parentheses (seed ${SEED})`, async () => {
    type Term = { text: string; level: number; value: number };
    const operators: [string, number, (a: number, b: number) => number | boolean][] = [
      ['or', 1, (a, b) => a !== 0 || b !== 0],
      ['and', 2, (a, b) => a !== 0 && b !== 0],
      ['<', 4, (a, b) => a < b],
      ['==', 4, (a, b) => a === b],
      ['+', 5, (a, b) => a + b],
      ['-', 5, (a, b) => a - b],
      ['*', 6, (a, b) => a * b],
    ];
    const at = (term: Term, level: number): string => (term.level < level ? `(${term.text})` : term.text);
    const { term } = fc.letrec<{ term: Term }>((tie) => ({
      term: fc.oneof(
        { maxDepth: 5 },
        fc.integer({ min: -3, max: 3 }).map((value) => ({ text: String(value), level: 7, value })),
        tie('term').map((a) => ({ text: `not ${at(a, 3)}`, level: 3, value: Number(a.value === 0) })),
        {
          weight: 4,
          arbitrary: fc
            .tuple(tie('term'), fc.constantFrom(...operators), tie('term'))
            .map(([a, [name, level, apply], b]) => ({
              text: `${at(a, level === 4 ? 5 : level)} ${name} ${at(b, level + 1)}`,
              level,
              value: Number(apply(a.value, b.value)) + 0,
            })),
        },
      ),
    }));
    await fc.assert(
      fc.property(term, ({ text, value }) => run(text) === value),
      { seed: SEED, numRuns: cases(500) },
    );
  });
});
