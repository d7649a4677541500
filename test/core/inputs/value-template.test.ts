import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { extract } from '../../../core/inputs/decoders/homeassistant/extract.ts';
import { parseTemplate } from '../../../core/inputs/decoders/homeassistant/template.ts';
import { cases } from '../../support/tier.ts';

function read(template: string, json: unknown): unknown {
  const steps = parseTemplate(template);
  return steps === undefined
    ? 'unsupported'
    : extract(steps, typeof json === 'string' ? json : JSON.stringify(json), json);
}

const JSON_STATE = { t: 21.46, s: '12.7', on: true, nil: null, word: 'Heat', hc1: { 'a b': [4, 5] } };

test.each<[string, unknown]>([
  ['{{value_json.t}}', 21.46],
  ['{{ value_json[\'hc1\']["a b"][1] }}', 5],
  ["{{ value_json.get('hc1', {}).get('a b')[-2] }}", 4],
  ['{{ value_json.t | round(1) }}', 21.5],
  ['{{ value_json.s | int(default=0) }}', 12],
  ['{{ float(value_json.s) * 10 }}', 127],
  ['{{ (value_json.s | float(0) * 9 / 5 + 32) | round(2) }}', 54.86],
  ['{{ value_json.t / 10 | round(1) }}', 2.146],
  ["{{ '%0.1f'|format(float(value_json.t)*0.1) }}", 2.1],
  ["{{ '%d' % value_json.t }}", 21],
  ["{{ '{:.1f}'.format(float(value_json.t, 0)) }}", 21.5],
  ['{{ float(value_json.s)*0.1|round(2) }}', 1.27],
  ["{{ '%x'|format(value_json.t) }}", 'unsupported'],
  ['{{ 100 - value_json.t }}', 78.54],
  ['{{ value_json.s | multiply(0.001) | is_defined }}', 0.0127],
  ["{{ value_json.s.split('.')[1] }}", '7'],
  ['{{ value_json.word | lower }}', 'heat'],
  ['{{ value_json.word | float(0) }}', Number.NaN],
  ['{{ value_json.nil | float(0) }}', null],
  ["{{ 'ON' if value_json.on else 'OFF' }}", 'ON'],
  ["{{ 'ON' if not value_json.t > 20 else 'OFF' }}", 'OFF'],
  ["{% if value_json.word == 'Heat' %} ON {% else %} OFF {% endif %}", 'ON'],
  ["{%- if 't' in value_json -%}\n{{- value_json.t -}}\n{%- endif -%}", 21.46],
  ["{{value_json['hc1']['a b'][0] if value_json.hc1 is defined and value_json['hc1']['a b'] is defined else 0}}", 4],
  ["{% if value_json.t is defined %}{{ value_json.t }}{% else %}{{ states('sensor.t') }}{% endif %}", 21.46],
  ['{{ value_json.t if value_json.t is defined else this.state }}', 21.46],
  ["{{ 'OFF' if 'Heat' in value else 'ON'}}", 'OFF'],
  ["{{ 'OFF' if 'no error' in value else 'ON'}}", 'ON'],
  ["{% if 'ea' not in value_json.word %}a{% else %}b{% endif %}", 'b'],
  ["{{ 1 if 'x' in value_json else 0 }}", 0],
  ["{{ 5 in value_json.hc1['a b'] }}", true],
  ["{{ 'a' in value_json.t }}", Number.NaN],
  ["{{ 'ON' if value_json.word | lower in ['heat', 'cool'] else 'OFF' }}", 'ON'],
  ['{{ value_json.s in (12.7, 1) }}', false],
  ['{{ {0: "idle",1: "Smoke (50%)"}[value_json.on] | default(value_json.on) }}', 'Smoke (50%)'],
  ['{{ {0: "idle"}[value_json.t] | default(value_json.t) }}', 21.46],
  ['{{ {0: "idle"}[value_json.t] | default(\'other\') }}', 'other'],
  ['{{ {0: "idle"}[value_json.t] }}', Number.NaN],
  ['{{ {-1: 0, 12: 5}[value_json.s | int] * 2 }}', 10],
  ["{{ {'21.46': 'a'}[value_json.t | string | trim] }}", 'a'],
  ["{{ {'Cool': 'Heat', 'Fan': 2}.get(value_json.word, 'other') }}", 'other'],
  ["{% set m = {'Heat': 1} %}{{ m[value_json.word] if value_json.word in m else 0 }}", 1],
  ["{% set m = {'Cool': 1} %} {{ m[value_json.word] if value_json.word in m.keys() else 0 }}", 0],
  ['{% set t = value_json.t %}{% if t > 20 %}t{% endif %}', 't'],
  ["{{ ['Off', 'Low'][value_json.on | int] }}", 'Low'],
  ["{{ 'heat' in value_json.word.strip().lower() }}", true],
])('reads %s', (template, value) => {
  expect(read(template, JSON_STATE)).toBe(value);
});

test.each([
  '{{ value_json.x | default(0) }}',
  "{{ value_json.x | default('', true) }}",
  '{{ value_json.x | float(0) + 1 }}',
  "{{ value_json.get('x', 0) }}",
  '{{ value_json.x.y if value_json.x is defined else 0 }}',
  "{{ 'ON' if value_json.x == 1 else 'OFF' }}",
  '{{ value_json.constructor }}',
  "{{ {0: 'idle'}[value_json.x] | default('idle') }}",
])('takes nothing from %s', (template) => {
  expect(read(template, JSON_STATE)).toBeUndefined();
});

test.each([
  '{{ value_json.t * value_json.t }}',
  '{{ 1 / value_json.t }}',
  '{{ value_json.t ** 2 }}',
  '{{ value_json.t // 2 }}',
  '{{ value_json.t * 1e3 | abs }}',
  "{{ value_json.t | round(0, 'floor') }}",
  '{{ value_json.s | int(base=16) }}',
  '{{ value_json.t }}{{ value_json.t }}',
  '{{ value_json.t }}0',
  '{{ value_json.t if value_json.x is defined }}',
  '{{ value_json.x if value_json.x is defined else value_json.t }}',
  '{{ value_json.t if value_json.on else 0 }}',
  '{% if value_json.on %}a{% elif value_json.t %}b{% endif %}',
  '{% set a = 1 %}{{ a }}',
  '{{ now() }}',
  '{{ {0: 1}[value_json.t] if value_json.s in [0] else 2 }}',
  '{{ {0: 1}[value_json.t] | default(value_json.s) }}',
  '{{ value_json.x | default(value_json.t) }}',
  ...['(', '[', '{', 'not ', 'value['].map((open) => `{{ ${open.repeat(8_000 / open.length)} }}`),
  '{{ 5 }}',
  `{{ ${'('.repeat(5_000)}value${')'.repeat(5_000)} }}`,
])('does not support template %#', (template) => {
  expect(parseTemplate(template)).toBeUndefined();
});

test('reads a dictionary of 100 states', () => {
  const entries = Array.from({ length: 100 }, (_, key) => `${key}: "Keypad unlock operation ${key}"`);
  expect(read(`{{ {${entries}}[value_json.value] }}`, { value: 99 })).toBe('Keypad unlock operation 99');
});

test('rounds ties as Python does', () => {
  const round = (value: string, digits: number) => read(`{{ value | round(${digits}) }}`, value);
  expect([round('2.5', 0), round('-3.5', 0), round('0.125', 2), round('0.35', 1)]).toEqual([2, -4, 0.12, 0.3]);
});

test('computes arithmetic with the usual precedence', async () => {
  const operations = fc.array(
    fc.tuple(fc.constantFrom('+', '-', '*', '/'), fc.integer({ min: 1, max: 9 }), fc.boolean()),
    { maxLength: 5 },
  );
  await fc.assert(
    fc.property(fc.integer({ min: -99, max: 99 }), operations, (x, list) => {
      const text = list.reduce(
        (left, [operator, n, isGrouped]) => `${isGrouped ? `(${left})` : left} ${operator} ${n}`,
        'value_json',
      );
      expect(read(`{{ ${text} }}`, x)).toBeCloseTo(new Function('value_json', `return ${text}`)(x), 6);
    }),
    { seed: 1, numRuns: cases(500) },
  );
});

test('never throws, and gives steps that survive replication', async () => {
  const tokens = `value value_json .t .get( [0] ['t'] | float round( default( ( ) , 1 -2 'a' " if else and not in is defined == > + * / {} {1:2}[value] [ ] { : } }} {{ %} {% endif`;
  const text = fc.array(fc.constantFrom(...tokens.split(' ')), { maxLength: 6 }).map((list) => list.join(' '));
  await fc.assert(
    fc.property(text, fc.jsonValue({ maxDepth: 2 }), (rest, json) => {
      for (const template of [`{{ value_json ${rest} }}`, `{% if value ${rest} %}a{% endif %}`, rest]) {
        read(template, json);
        const steps = parseTemplate(template) ?? [];
        expect(JSON.parse(JSON.stringify(steps))).toEqual(steps);
      }
    }),
    { seed: 1, numRuns: cases(500) },
  );
});
