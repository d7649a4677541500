import { readFileSync } from 'node:fs';
import { expect, expectTypeOf, it } from 'vitest';
import type * as declared from '../../library/api.d.ts';
import * as library from '../../library/index.ts';

it('declares exactly what it exports', () => {
  const text = readFileSync(new URL('../../library/api.d.ts', import.meta.url), 'utf8');
  const names = [...text.matchAll(/^export declare \w+ (\w+)/gm)].map(([, name]) => name);
  expect(names.sort()).toEqual(Object.keys(library).sort());
  // These are checked by `npm run typecheck`.
  expectTypeOf(library.connect).toEqualTypeOf<typeof declared.connect>();
  expectTypeOf(library.subscribe).toEqualTypeOf<typeof declared.subscribe>();
  expectTypeOf<library.LatticeError>().toExtend<declared.LatticeError>();
});
