/*
 * The public types of a device definition. Users compile against them, so this file imports nothing, not even Node.js's types.
 * docs/writing-a-device.md is the manual.
 */

/**
 * `measurement` is a number such as a temperature. A `counter` only rises, apart from resets; a `daily` one restarts each day, and a
 * `net` one may fall. An `amount` is what was consumed since the previous reading. A `state` is a boolean, and a `text` a string.
 * An `event` happens, such as a button press, and has no present value: send it with `emit`.
 */
export type MetricKind = 'measurement' | 'counter' | 'daily' | 'net' | 'amount' | 'state' | 'text' | 'event';

export interface MetricDefinition {
  /** The unit that `read` returns, such as `L` or `°F`. A known metric, such as `temperature`, is converted to its standard unit. */
  unit?: string;
  /** Default: a number, whose kind the site guesses from its name and unit. */
  kind?: MetricKind;
  /** The name that the console shows. */
  label?: string;
  /** Rounds the value. */
  decimals?: number;
}
export type MetricDefinitions = Record<string, MetricDefinition>;

type ValueOf<Kind> = Kind extends 'state'
  ? boolean
  : Kind extends 'text'
    ? string
    : Kind extends 'event'
      ? EventValue
      : number;

/** One value per metric. `null` or NaN means that the sensor is unavailable, and `undefined` leaves the metric out of this reading. */
export type MetricValues<M extends MetricDefinitions> = {
  [Name in Exclude<keyof M, EventName<M>>]: MetricValue<M[Name]>;
} & { [Name in keyof M]?: MetricValue<M[Name]> };

type MetricValue<Metric> = ('kind' extends keyof Metric ? ValueOf<Metric['kind']> : number) | null | undefined;

type EventName<M> = { [Name in keyof M]: M[Name] extends { kind: 'event' } ? Name : never }[keyof M];
type EventValue = string | number | boolean;

/** A definition's settings. Every device has `intervalMs`, the time between its readings. */
export type DeviceSettings<S extends object> = Readonly<S & { intervalMs: number }>;

/** Use it instead of `Date` and `setTimeout`, since simulated history runs in virtual time. */
export interface DeviceClock {
  /** Unix ms. */
  now(): number;
  /** The local time of day, such as 13.5 at 13:30. */
  hour(): number;
  /** Calls back once, unless the device has stopped. Returns a function that cancels the call. */
  after(delayMs: number, callback: () => unknown): () => void;
}

/** Use it instead of `Math.random`. Each device has its own sequence, which the same seed repeats. */
export interface DeviceRandom {
  /** From 0 to below 1. */
  (): number;
  between(min: number, max: number): number;
  normal(mean: number, standardDeviation: number): number;
}

export interface DeviceContext<S extends object = object, Events = string> {
  readonly name: string;
  /** If true, the device must not touch hardware. */
  readonly isSimulated: boolean;
  readonly clock: DeviceClock;
  readonly random: DeviceRandom;
  /** This object always has the present values. */
  readonly settings: DeviceSettings<S>;
  /** The values of the declared `secrets`. One that is not set for this device is undefined. When one changes, the device starts again. */
  readonly secrets: Readonly<Record<string, string | undefined>>;
  /** Takes a reading once the calling function returns, for a change that cannot wait for the interval. */
  report(): void;
  /** Sends one occurrence of a metric whose kind is `event`, at once. The value defaults to `true`. */
  emit(metric: Events, value?: EventValue): void;
}

/** Returns JSON or throws. The arguments are the caller's JSON, which is not checked against their declared type. */
// biome-ignore lint/suspicious/noExplicitAny: only `any`, in a method's signature, lets the author declare the arguments' type
export type DeviceMethod = { run(params: Record<string, any>): unknown }['run'];

/** Text and bytes are sent as they are, and anything else as JSON. */
export type Payload = string | Uint8Array | number | boolean | object;
/** Sends at QoS 0, and does nothing while the device is offline. */
export type Publish = (topic: string, payload: Payload, options?: { retain?: boolean }) => void;

/** The MQTT messages of another firmware. */
export interface Imitation<Values = Record<string, number | boolean | string | null>> {
  /** The topic of the readings. */
  topic: string;
  /** Default: the values as JSON. */
  payload?(values: Values): Payload;
  retain?: boolean;
  /** Retained messages. `offline` is also the last will. */
  availability?: { topic: string; online: string; offline: string };
  /** The topic filters for `onMessage`. */
  subscribe?: readonly string[];
  onMessage?(message: { topic: string; payload: Uint8Array; text: string }, publish: Publish): unknown;
  /** Called on each connection, for messages such as Home Assistant's discovery. */
  onConnect?(publish: Publish): unknown;
}

/** One started device. */
export interface DeviceBehavior<M extends MetricDefinitions = MetricDefinitions, S extends object = object> {
  /** Called every `intervalMs`, and after each switch command and method call. Return `undefined` to send nothing. */
  read(): MetricValues<M> | undefined | Promise<MetricValues<M> | undefined>;
  /** Advances a simulation by the time since its last step. Called before each of the other functions, and only if `isSimulated`. */
  step?(elapsedMs: number): void;
  /**
   * What automations and the console can switch. Each is turned off when the device starts and stops. Readings include the last
   * commanded state, unless a metric of the same name reports the actual one.
   */
  switches?: Record<string, (isOn: boolean) => unknown>;
  /** What operators can run with `lattice device call`. Each call runs at most once. */
  methods?: Record<string, DeviceMethod>;
  /** Called for each setting that an update changes, with all of the update's new values. Throw to refuse that setting. */
  onSettings?(settings: DeviceSettings<S>, changed: string): unknown;
  /** Makes `lattice sim` use these messages instead of Lattice's own. `connect` always uses Lattice's own. */
  imitate?: Imitation<{ [Name in keyof MetricValues<M>]: Exclude<MetricValues<M>[Name], undefined> }>;
  /** Releases the hardware. */
  stop?(): unknown;
}

/** `Methods` and `Switch` are inferred from what `start` returns, and type the device for `site.device`. */
export interface DeviceDefinition<
  M extends MetricDefinitions = MetricDefinitions,
  S extends object = object,
  Methods extends Record<string, DeviceMethod> = Record<string, DeviceMethod>,
  Switch extends string = string,
> {
  /** The model that the console shows. */
  model?: string;
  metrics: M;
  /** What operators can change with `lattice shadow set`, with the defaults. `intervalMs` defaults to 10,000. */
  settings?: S;
  /** The names of the secrets that `start` reads. Operators set them with `lattice secret set`. */
  secrets?: readonly string[];
  /** Called once per device. Keep the device's state in here, since a simulated fleet shares the module's variables. */
  start(
    context: DeviceContext<S, string extends keyof M ? string : EventName<NoInfer<M>>>,
  ): Started<M, S, Methods, Switch> | Promise<Started<M, S, Methods, Switch>>;
}

type Started<M extends MetricDefinitions, S extends object, Methods, Switch extends string> = NoInfer<
  DeviceBehavior<M, S>
> & {
  methods?: Methods;
  switches?: { [Name in Switch]?: unknown };
};
