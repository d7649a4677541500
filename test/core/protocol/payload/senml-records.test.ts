import { expect, it } from 'vitest';
import { decode, fieldsOf, NOW_MS, readingOf } from './support.ts';

const URN = 'urn:dev:ow:28ff00aa00bb0001';
const OTHER = 'urn:dev:ow:28ff00aa00bb0002';

/* The first cases have the shapes of the examples in RFC 8428 section 5.1. */
it.each<[string, object[], object[]]>([
  ['a single data point', [{ n: URN, u: 'Cel', v: 23 }], [{ temperature: 23 }]],
  [
    'several data points',
    [
      { bn: `${URN}:`, n: 'voltage', u: 'V', v: 230 },
      { n: 'current', u: 'A', v: 2 },
    ],
    [{ voltage: 230, current: 2 }],
  ],
  [
    'one name with several units',
    [
      { bn: URN, bt: 1.32e9, bu: '%RH', v: 20 },
      { u: 'lon', v: 8 },
      { t: 60, v: 21 },
      { t: 60, u: '%EL', v: 98 },
    ],
    [
      { humidity: 20, longitude: 8 },
      { humidity: 21, battery: 98 },
    ],
  ],
  [
    'every data type',
    [
      { bn: `${URN}:`, n: 'label', vs: 'Attic' },
      { n: 'open', vb: false },
      { n: 'nfc-reader', vd: 'AQID' },
    ],
    [{ label_text: 'Attic', open: 0, 'nfc-reader_text': 'AQID' }],
  ],
  [
    'a collection',
    [
      { bn: '2001:db8::2/', n: 'temperature', v: 25 },
      { bn: '2001:db8::1/', n: 'temperature', v: 12 },
    ],
    [{ '2001:db8::2/temperature': 25, '2001:db8::1/temperature': 12 }],
  ],
  ['a record with only a base', [{ bn: `${URN}:` }, { n: 'heat', u: '/', v: 1 }], [{ heat: 1 }]],
  [
    'addresses as names',
    [
      { bu: '/', n: '2001:db8::3', v: 1 },
      { n: '2001:db8::4', v: 0.5 },
    ],
    [{ '2001:db8::3/ratio': 1, '2001:db8::4/ratio': 0.5 }],
  ],
  [
    'two sensors',
    [
      { n: URN, u: 'Cel', v: 1 },
      { n: OTHER, u: 'K', v: 275.15 },
    ],
    [{ [`${URN}/temperature`]: 1, [`${OTHER}/temperature`]: 2 }],
  ],
  [
    'paths',
    [
      { bn: 'home/d1/', n: 'inside/temperature', v: 20 },
      { n: 'outside/temperature', v: 3 },
    ],
    [{ 'inside/temperature': 20, 'outside/temperature': 3 }],
  ],
  ['an unknown base name', [{ bn: 'node7/', n: 'temperature', v: 20 }], [{ 'node7/temperature': 20, temperature: 20 }]],
  [
    'units',
    [
      { n: 'pressure', u: 'Pa', v: 101_325 },
      { n: 'battery', u: 'V', v: 3 },
    ],
    [{ pressure: 1013.25, 'battery (V)': 3 }],
  ],
  [
    'sums and base values',
    [
      { bv: 0.1, bs: 100, n: 'power', u: 'W', v: 0.2, s: 5 },
      { n: 'flow', s: 1 },
    ],
    [{ power: 0.3, 'power.sum': 105, 'flow.sum': 101 }],
  ],
  [
    'interleaved times',
    [
      { n: 'a', t: -1, v: 1 },
      { n: 'a', v: 2 },
      { n: 'b', t: -1, v: 3 },
    ],
    [{ a: 1, b: 3 }, { a: 2 }],
  ],
  [
    'a repeated name',
    [
      { n: 'a', v: 1 },
      { n: 'a', v: 2 },
    ],
    [{ a: 1 }, { a: 2 }],
  ],
])('stores %s', (_, pack, fields) => {
  expect(fieldsOf(pack, 'd1/backfill')).toEqual(fields);
  expect(fieldsOf(pack, 'd1/state')).toEqual(fields);
});

it('reports an invalid record and keeps the others', () => {
  expect(
    readingOf([
      { bt: -5, n: 'a', v: {} },
      { n: 'b', v: 2 },
    ]),
  ).toMatchObject({ tsMs: NOW_MS - 5_000, metrics: { b: 2 }, issues: [{ field: 'a' }] });
});

it.each([{ bver: 11 }, { scale_: 2 }, { bt: 'noon' }])('rejects a pack with %j', (label) => {
  expect(() => decode([{ ...label, n: 'a', v: 1 }], 'd1/backfill')).toThrow(/Invalid SenML/);
});
