import { expectTypeOf, it } from 'vitest';
import * as library from '../../library/index.ts';
import type { TestSite } from '../../library/testing.ts';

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
  const program = async ({ login }: TestSite, every?: string) => {
    for await (const { values } of await library.subscribe<Sample>(login)) expectTypeOf(values).toEqualTypeOf<Sample>();
    expectTypeOf(await library.subscribe(login)).toEqualTypeOf<library.Subscription>();
    expectTypeOf((await library.history({ ...login, every: '1h' })).rows).toEqualTypeOf<library.Aggregate[]>();
    const used = await library.history({ ...login, every: '1d', consumption: true });
    expectTypeOf(used.rows).toEqualTypeOf<library.Consumption[]>();
    const either = { ...login, every };
    // @ts-expect-error The rows' type is unknown.
    await library.history(either);
    return (await library.history<Sample>(login)).rows[0]!.values;
  };
  expectTypeOf(program).returns.resolves.toEqualTypeOf<{ temperature?: number | null; doorOpen?: number | null }>();
  expectTypeOf<Awaited<ReturnType<typeof library.subscribe>>>().toEqualTypeOf<library.Subscription>();
});

it("types a site's operations, and its devices by their definition", () => {
  const hive = library.defineDevice({
    metrics: { weight: { unit: 'kg' }, queen: { kind: 'text' } },
    settings: { tareKg: 0 },
    start: async ({ settings }) => ({
      read: () => ({ weight: 40 - settings.tareKg, queen: 'Ada' }),
      switches: { heater: (isOn) => expectTypeOf(isOn).toBeBoolean() },
      methods: { tare: () => 7, feed: async ({ grams }: { grams: number }) => ({ grams }), echo: ({ text }) => text },
    }),
  });
  // Never called: `npm run typecheck` checks it.
  const program = async (site: TestSite) => {
    const device = site.device<typeof hive>('hive-7');
    expectTypeOf(await device.call('tare')).toBeNumber();
    expectTypeOf(await device.call('feed', { grams: 5 })).toEqualTypeOf<{ grams: number }>();
    expectTypeOf((await device.get()).values.queen).toEqualTypeOf<string | null | undefined>();
    expectTypeOf((await device.configure({ tareKg: null })).reported.tareKg).toEqualTypeOf<number | undefined>();
    await device.switch('heater', 'on', { forMs: 1_000 });
    await site.device('other').call('anything', { at: 1 });
    await site.device('other').call('anything');
    // @ts-expect-error The definition has no such method.
    await device.call('swarm');
    // @ts-expect-error The method needs its argument.
    await device.call('feed');
    // @ts-expect-error The setting is a number.
    await device.configure({ tareKg: '2' });
    // @ts-expect-error The definition has no such switch.
    await device.switch('fan', 'on');
    for await (const { values } of site.devices.list<typeof hive>({ where: 'location=Orchard', limit: 5 }))
      expectTypeOf(values.weight).toEqualTypeOf<number | null | undefined>();
    await site.alerts.add({ name: 'light', when: 'weight < 20' });
    await site.api.metricSettings.list();
    // @ts-expect-error The path needs the rule's name.
    await site.alerts.remove({});
    // @ts-expect-error A limit is a number.
    site.devices.list({ limit: 'all' });
    return (await site.api.notes.add({ device: 'hive-7', text: 'Fed' })).text;
  };
  expectTypeOf(program).returns.resolves.toBeString();
});
