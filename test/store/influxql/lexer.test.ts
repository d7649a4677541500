import { expect, test } from 'vitest';
import { Lexer } from '../../../store/influxql/lexer.ts';

test('an integer too large for a field does not wrap around', () => {
  expect(new Lexer('9223372036854775807').next()).toMatchObject({ type: 'integer', value: 9_223_372_036_854_775_807n });
  expect(new Lexer('18446744073709551615').next()).toMatchObject({ type: 'number', value: 2 ** 64 });
});
