import { expect, it } from 'vitest';
import { z } from 'zod';
import { parsedValue } from '../../../../cli/arguments/value.ts';
import { parseConfig } from '../../../../core/base/config/index.ts';
import { isNestedDeeper } from '../../../../core/base/errors/index.ts';
import { parseShadowRequest } from '../../../../core/protocol/index.ts';
import { nestedArrays, nestedObjects } from '../../../support/nested.ts';

const coded = (code: string, message: RegExp) =>
  expect.objectContaining({ code, message: expect.stringMatching(message) });

it.each([nestedArrays, nestedObjects])('allows 64 levels and no more', (nested) => {
  expect([64, 65, 200_000].map((levels) => isNestedDeeper(JSON.parse(nested(levels))))).toEqual([false, true, true]);
});

it('limits a shadow to 6 levels', () => {
  const request = (levels: number) => JSON.parse(`{"state":{"reported":{"a":${nestedArrays(levels - 1)}}}}`);
  expect(parseShadowRequest(request(6))).toEqual(request(6));
  for (const levels of [7, 3_900, 100_000]) {
    expect(() => parseShadowRequest(request(levels))).toThrow(coded('SHADOW_INVALID', /6 levels/));
  }
});

it('limits a value on the command line', () => {
  expect(['null', 'text', '[1]'].map(parsedValue)).toEqual([null, 'text', [1]]);
  expect(() => parsedValue(nestedArrays(20_000))).toThrow(coded('USAGE', /64 levels/));
});

const aliasBomb = Array.from({ length: 12 }, (_, at) => `a${at + 1}: &a${at + 1} [${`*a${at},`.repeat(9)}]`);

it.each([
  ['65 levels', nestedObjects(65), /64 levels/],
  ['deep flow collections', nestedArrays(20_000), /64 levels/],
  ['deep block collections', `${'- '.repeat(20_000)}x`, /64 levels/],
  ['an alias that contains itself', 'a: &a { b: *a }', /contains itself/],
  ['an unknown alias', 'a: *b', /Unresolved alias/],
  ['aliases that multiply', ['a0: &a0 [x]', ...aliasBomb].join('\n'), /alias count/],
])('refuses YAML with %s', (_what, text, message) => {
  expect(() => parseConfig(text, z.json(), 'x.yaml', 'SCENARIO_INVALID')).toThrow(coded('SCENARIO_INVALID', message));
});
