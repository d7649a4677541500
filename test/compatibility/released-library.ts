import type * as Current from '../../library/api.d.ts';
import type * as Released from './releases/0.6.0/library.d.ts';

/* `npm run typecheck` fails here when a program that was written against the released types of the library would not compile. */

type Assignable<From extends To, To> = From;
/** Assignability alone allows an optional key to be removed. */
type KeepsKeys<Old, New extends Record<keyof Old, unknown>> = New;
type Settings = { intervalMs: number };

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
];

/** The library provides everything that a program used. */
export type Results = [
  Assignable<typeof Current, typeof Released>,
  Assignable<Current.LatticeError, Released.LatticeError>,
  Assignable<Current.Events, Released.Events>,
  Assignable<Current.Connection, Released.Connection>,
  Assignable<Current.Counts, Released.Counts>,
  Assignable<Current.Device<Settings>, Released.Device<Settings>>,
  Assignable<Current.Reading, Released.Reading>,
  Assignable<Current.Subscription, Released.Subscription>,
];
