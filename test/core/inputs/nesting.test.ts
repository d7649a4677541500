import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import { nestedArrays, nestedObjects } from '../../support/nested.ts';
import { decoder } from './support.ts';

const OWN = [
  'mesh/v1/home/a/state {"ts":1,"seq":1,"boot":"b","tq":"est","temperature":1,"b":{"value":1,"unit":"C"}}',
  'mesh/v1/home/a/state [{"bn":"a/","bt":1,"bu":"Cel","n":"x","u":"Cel","t":1,"v":1}]',
  'mesh/v1/home/a/backfill [{"bn":"a/","bt":1,"bu":"Cel","n":"x","u":"Cel","t":1,"v":1}]',
  'mesh/v1/home/a/meta {"name":"a"}',
  'mesh/v1/home/a/temperature {"value":1}',
];
const MESSAGES = readFileSync(new URL('messages.txt', import.meta.url), 'utf8')
  .split('\n')
  .filter((line) => /^\w/.test(line));
const SCALAR = /(?<=":)(?:"[^"]*"|[-\d.]+|true|false|null)/g;

/** The payload with a deeply nested value in each position. Also double-encoded, which has its own repair path. */
function* variantsOf(payload: string, deep: string): Generator<string> {
  yield deep;
  for (const { index, 0: scalar } of payload.matchAll(SCALAR)) {
    const text = payload.slice(0, index) + deep + payload.slice(index + scalar.length);
    yield text;
    yield JSON.stringify(text);
  }
}

it.each([nestedArrays(7_000), nestedObjects(1_500)].map((deep) => [deep.slice(0, 6), deep]))(
  'no decoder fails internally on %s…',
  (_start, deep) => {
    const decode = decoder();
    const faults = new Set<string>();
    let tried = 0;
    for (const line of [...OWN, ...MESSAGES]) {
      const [topic = '', payload = ''] = line.split(/ (.*)/);
      for (const variant of variantsOf(payload, deep)) {
        tried++;
        let errors: unknown[];
        try {
          const updates = decode(topic, variant);
          JSON.stringify(updates, (_key, value) => (typeof value === 'bigint' ? 0 : value));
          errors = updates.flatMap(({ error }) => error ?? []);
        } catch (error) {
          errors = [error];
        }
        if (errors.some((error) => codeOf(error) === 'INTERNAL' || /call stack/.test(messageOf(error)))) {
          faults.add(`${topic} ${variant.replace(/\[{9,}1\]{9,}|(\{\\?"a\\?":){9,}1\}{9,}/, '…').slice(0, 200)}`);
        }
      }
    }
    expect([...faults]).toEqual([]);
    expect(tried).toBeGreaterThan(200);
  },
);
