import { expectTypeOf, it } from 'vitest';
import { connect, defineDevice } from '../../library/index.ts';

// `npm run typecheck` checks this file.
it('derives the types of values and settings from a definition', () => {
  const metrics = { level: { unit: 'cm' }, isFull: { kind: 'state' }, mode: { kind: 'text' } } as const;
  const tank = defineDevice({
    metrics: { level: { unit: 'cm' }, isFull: { kind: 'state' }, mode: { kind: 'text' }, water: { kind: 'counter' } },
    settings: { isEnabled: true },
    async start({ settings }) {
      expectTypeOf(settings.isEnabled).toEqualTypeOf<boolean>();
      expectTypeOf(settings.intervalMs).toEqualTypeOf<number>();
      return {
        read: async () => ({ level: 1, isFull: null, mode: 'auto', water: undefined }),
        switches: { pump: (isOn) => expectTypeOf(isOn).toEqualTypeOf<boolean>() },
        methods: { flush: ({ seconds }: { seconds: number }) => seconds },
        imitate: { topic: 'tank', payload: ({ level }) => expectTypeOf(level).toEqualTypeOf<number | null>() },
      };
    },
  });
  // @ts-expect-error A state is a boolean.
  defineDevice({ metrics, start: () => ({ read: () => ({ level: 1, isFull: 1, mode: '' }) }) });
  // @ts-expect-error A misspelt metric.
  defineDevice({ metrics, start: () => ({ read: () => ({ levle: 1, isFull: true, mode: '' }) }) });
  const program = async () => {
    // @ts-expect-error An unknown setting.
    await connect(tank, { settings: { enabled: true } });
    return (await connect(tank, { settings: { intervalMs: 100 } })).settings.isEnabled;
  };
  expectTypeOf(program).returns.resolves.toEqualTypeOf<boolean>();
});

it("lets a method declare its arguments' type", () => {
  interface Dose {
    litres: number;
  }
  const program = () =>
    connect({
      methods: {
        water: ({ seconds }: { seconds: number }) => seconds,
        dose: ({ litres }: Dose) => litres,
        untyped: ({ seconds }) => Number(seconds),
      },
    });
  expectTypeOf(program).toBeFunction();
});
