import { expect, test } from 'vitest';
import { parseShadowRequest } from '../../../../core/protocol/index.ts';

test.each(['half a \ud800pair', 'a\u001fpath', 'a\nline', '', 'x'.repeat(129)])(
  '%j is not a valid setting name',
  (name) => {
    for (const part of ['reported', 'desired']) {
      expect(() => parseShadowRequest({ state: { [part]: { on: true, [name]: 1 } } })).toThrow(
        expect.objectContaining({ code: 'SHADOW_INVALID' }),
      );
    }
  },
);

test('setting names may use any script', () => {
  const state = { reported: { 'Vorlauf °C': 1, 温度: 2, '🌡': 3 } };
  expect(parseShadowRequest({ state })).toEqual({ state });
});
