import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parsePairs } from '../../../../core/protocol/index.ts';
import { fieldsOf, readingOf } from './support.ts';

it.each<[string, object]>([
  ['temp=21.5 hum=40', { temp: 21.5, hum: 40 }],
  ['temp = 21.5, hum = 40\r\n', { temp: 21.5, hum: 40 }],
  ['temp=21.5,hum=40', { temp: 21.5, hum: 40 }],
  ['temp=21,5 hum=40', { temp: 21.5, hum: 40 }],
  ['temp=21,5;hum=40;', { temp: 21.5, hum: 40 }],
  ['temp=21.5;', { temp: 21.5 }],
  ['a=1 b=2\nc=-3e2', { a: 1, b: 2, c: -300 }],
  ['Air Temp=21.5, Air Hum=40', { 'Air Temp': 21.5, 'Air Hum': 40 }],
  ['temperature=70.7 °F humidity=40 %', { temperature: 21.5, humidity: 40 }],
  ['temp:21.5,hum:40', { temp: 21.5, hum: 40 }],
  ['Temp: 21.5\tHum: 40', { Temp: 21.5, Hum: 40 }],
  ['t=nan h=40 mode="eco"', { h: 40, mode_text: 'eco', unavailable_text: 't' }],
  ['t=%2D1.5&my+key=1e+3&note=a%26b+c&e=', { t: -1.5, 'my key': 1_000, note_text: 'a&b c', unavailable_text: 'e' }],
  ['t=1&t=2', { t: 2, 't~2': 1 }],
  ['field1=1&n=9007199254740993', { field1: 1, n_text: '9007199254740993' }],
])('stores %j', (payload, fields) => {
  expect(fieldsOf(payload)).toEqual([fields]);
  expect(readingOf(payload).isCanonical).toBe(false);
});

it('reads a timestamp, also one that a form did not encode', () => {
  for (const time of ['2027-01-15T08:59:00+01:00', '2027-01-15T08%3A59%3A00%2B01%3A00', '2027-01-15+08:59:00'])
    expect(readingOf(`time=${time}&t=1`).tsMs).toBe(Date.UTC(2027, 0, 15, 7, 59));
});

it('stores pairs on a metric topic beside their text', () => {
  expect(fieldsOf('t=1 h=2', 'd1/air')).toEqual([{ air_text: 't=1 h=2', 'air.t': 1, 'air.h': 2 }]);
  expect(fieldsOf('level=info n=2', 'd1/note')).toEqual([{ note_text: 'level=info n=2' }]);
});

it.each(['Error: no sensor', 'mode=eco', 'a==1', 'weather,room=a t=1', 'dGVtcD0yMQ==', '12:30', 'http://host:80'])(
  'refuses %j',
  (payload) => expect(() => fieldsOf(payload)).toThrow('neither JSON nor a number'),
);

it('refuses a long list of words in linear time', () => {
  // The input is far over the payload limit, so that a quadratic search would exceed the test's timeout.
  expect(parsePairs(`a=${',a'.repeat(200_000)}`)).toBeUndefined();
});

it('reads back any numbers under any separator', async () => {
  const numbers = fc.double({ min: -1e9, max: 1e9, noNaN: true }).map((value) => Number(value.toFixed(3)) + 0);
  const records = fc.dictionary(fc.stringMatching(/^[a-z]\w{0,8}$/), numbers, { minKeys: 1, noNullPrototype: true });
  const separators = fc.constantFrom(' ', ',', ', ', ';', '&', '\n', '\r\n', '\t');
  await fc.assert(
    fc.property(records, separators, fc.constantFrom('=', ':'), (record, separator, sign) => {
      const pairs = Object.entries(record).map((pair) => pair.join(sign));
      expect(parsePairs(pairs.join(separator))).toEqual(record);
    }),
    { seed: 1 },
  );
});
