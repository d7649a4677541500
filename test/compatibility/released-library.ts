import type * as Current from '../../library/index.ts';
import type * as CurrentTesting from '../../library/testing.ts';
import type * as Released from './releases/0.7.0/library.d.ts';
import type * as ReleasedTesting from './releases/0.7.0/library-testing.d.ts';

/* `npm run typecheck` fails here when a program that was written against the released types of the library would not compile. */

type Assignable<From extends To, To> = From;
/** Assignability alone allows an optional key to be removed. */
type KeepsKeys<Old, New extends Record<keyof Old, unknown>> = New;
type Settings = { intervalMs: number };
/** A metric of each released kind. The compiler cannot compare the types of readings for metrics that it does not know. */
type Metrics = { plain: { unit: 'L' } } & { [Kind in Released.MetricKind]: { kind: Kind } };

/** The library accepts everything that a program passed. */
export type Inputs = [
  Assignable<Released.Values, Current.Values>,
  Assignable<Released.Json, Current.Json>,
  Assignable<Released.Settings, Current.Settings>,
  Assignable<Released.Login, Current.Login>,
  Assignable<Released.DeviceOptions<Settings>, Current.DeviceOptions<Settings>>,
  Assignable<Released.SubscribeOptions, Current.SubscribeOptions>,
  KeepsKeys<Released.DeviceOptions, Required<Current.DeviceOptions>>,
  KeepsKeys<Released.SubscribeOptions, Required<Current.SubscribeOptions>>,
  Assignable<Released.RunOptions<Settings>, Current.RunOptions<Settings>>,
  Assignable<Released.ConsumptionOptions, Current.ConsumptionOptions>,
  Assignable<Released.AggregateOptions, Current.AggregateOptions>,
  Assignable<Released.HistoryOptions, Current.HistoryOptions>,
  Assignable<Released.DeviceDefinition, Current.DeviceDefinition>,
  Assignable<ReleasedTesting.SiteOptions, CurrentTesting.SiteOptions>,
  KeepsKeys<Released.ConsumptionOptions, Required<Current.ConsumptionOptions>>,
  KeepsKeys<Released.DeviceDefinition, Required<Current.DeviceDefinition>>,
  KeepsKeys<Released.MetricDefinition, Required<Current.MetricDefinition>>,
  KeepsKeys<ReleasedTesting.SiteOptions, Required<CurrentTesting.SiteOptions>>,
];

/** The library provides everything that a program used. */
export type Results = [
  Assignable<typeof Current.defineDevice<Metrics, Settings>, typeof Released.defineDevice<Metrics, Settings>>,
  Assignable<
    typeof Current.defineDevice<Released.MetricDefinitions>,
    typeof Released.defineDevice<Released.MetricDefinitions>
  >,
  // The released constructor was private, so a program used only the instances.
  Assignable<typeof Current, Omit<typeof Released, 'LatticeError' | 'defineDevice'>>,
  Assignable<Current.LatticeError, Released.LatticeError>,
  Assignable<Current.Events, Released.Events>,
  Assignable<Current.Connection, Released.Connection>,
  Assignable<Current.Counts, Released.Counts>,
  Assignable<Current.Device<Settings>, Released.Device<Settings>>,
  Assignable<Current.Reading, Released.Reading>,
  Assignable<Current.Subscription, Released.Subscription>,
  Assignable<Current.History<Current.StoredReading>, Released.History<Released.StoredReading>>,
  Assignable<Current.Aggregate, Released.Aggregate>,
  Assignable<Current.Consumption, Released.Consumption>,
  Assignable<Current.DeviceContext, Released.DeviceContext>,
  Assignable<typeof CurrentTesting, typeof ReleasedTesting>,
  Assignable<CurrentTesting.TestSite, ReleasedTesting.TestSite>,
];

/** Code that is generic in its metrics, as it compiled with the release. */
export function wrap<M extends Current.MetricDefinitions>(inner: Current.DeviceBehavior<M>, name: keyof M) {
  return {
    async read() {
      const values: Current.MetricValues<M> | undefined = await inner.read();
      return values?.[name] === null ? undefined : values;
    },
  } satisfies Current.DeviceBehavior<M>;
}
