import { readFileSync } from 'node:fs';
import { expect, expectTypeOf, it } from 'vitest';
import type * as declared from '../../library/api.d.ts';
import * as library from '../../library/index.ts';
import { startSite } from '../../library/testing.ts';
import type * as declaredTesting from '../../library/testing-api.d.ts';

it('declares exactly what it exports', () => {
  const text = readFileSync(new URL('../../library/api.d.ts', import.meta.url), 'utf8');
  const names = [...text.matchAll(/^export declare \w+ (\w+)/gm)].map(([, name]) => name);
  expect([...new Set(names)].sort()).toEqual(Object.keys(library).sort());
  // These are checked by `npm run typecheck`.
  expectTypeOf(library.connect).toEqualTypeOf<typeof declared.connect>();
  expectTypeOf(library.defineDevice).toEqualTypeOf<typeof declared.defineDevice>();
  expectTypeOf(library.subscribe).toEqualTypeOf<typeof declared.subscribe>();
  expectTypeOf(startSite).toEqualTypeOf<typeof declaredTesting.startSite>();
  expectTypeOf<library.LatticeError>().toExtend<declared.LatticeError>();
});

it('accepts interfaces, and lets a boolean setting change', () => {
  interface Sample {
    temperature: number;
    doorOpen?: boolean;
  }
  // Never called: `npm run typecheck` checks it.
  const program = async (sample: Sample) => {
    const device = await library.connect({ settings: { enabled: true, fan: { auto: false } } });
    expectTypeOf(device.settings).toEqualTypeOf<Readonly<{ enabled: boolean; fan: { auto: boolean } }>>();
    await device.record(sample);
    // @ts-expect-error A value cannot be nested.
    await device.record({ inside: sample });
    // @ts-expect-error A value needs a name.
    await device.record(21.5);
    return (await library.connect({ settings: sample })).settings;
  };
  expectTypeOf(program).returns.resolves.toEqualTypeOf<Readonly<Sample>>();
});

it('types the values of subscriptions and the rows of history', () => {
  interface Sample {
    temperature: number;
    doorOpen: boolean;
  }
  // Never called: `npm run typecheck` checks it.
  const program = async ({ login }: declaredTesting.TestSite, every?: string) => {
    for await (const { values } of await library.subscribe<Sample>(login)) expectTypeOf(values).toEqualTypeOf<Sample>();
    expectTypeOf(await library.subscribe(login)).toEqualTypeOf<declared.Subscription>();
    expectTypeOf((await library.history({ ...login, every: '1h' })).rows).toEqualTypeOf<declared.Aggregate[]>();
    const used = await library.history({ ...login, every: '1d', consumption: true });
    expectTypeOf(used.rows).toEqualTypeOf<declared.Consumption[]>();
    const either = { ...login, every };
    // @ts-expect-error The rows' type is unknown.
    await library.history(either);
    return (await library.history<Sample>(login)).rows[0]!.values;
  };
  expectTypeOf(program).returns.resolves.toEqualTypeOf<{ temperature?: number | null; doorOpen?: number | null }>();
  expectTypeOf<Awaited<ReturnType<typeof declared.subscribe>>>().toEqualTypeOf<declared.Subscription>();
});
