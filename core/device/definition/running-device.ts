import { z } from 'zod';
import { LatticeError } from '../../base/errors/index.ts';
import type { Random } from '../../base/random/index.ts';
import { type Clock, delay, type Timer } from '../../base/time/index.ts';
import { DECLARED_METRICS_MAX, type DeviceMeta, type Values } from '../../protocol/index.ts';
import { builtInMethods, type Method, method, Switch, type Timing } from '../calls/index.ts';
import type { Secrets } from '../link/index.ts';
import { behaviorFaultsOf } from './definition.ts';
import { failureOf, placeOf, refuse } from './failure.ts';
import { DeclaredMetrics } from './metrics.ts';
import type { Settings } from './settings.ts';
import type { DeviceBehavior, DeviceContext, DeviceDefinition } from './types.d.ts';

/** What runs a definition: the library, the simulator or the shim. It owns the connection, the buffer and the reading schedule. */
export interface DeviceHost {
  name: string;
  isSimulated: boolean;
  clock: Clock;
  /** The local hour of the day at a Unix time. */
  hourAt(wallMs: number): number;
  random: Random;
  settings: Settings;
  secrets?: Secrets | undefined;
  /** The definition's file, for errors that have no line. */
  file?: string | undefined;
  /** Asks for a reading outside the schedule. It may be called before the device has started. */
  report(): void;
  /** Sends an event's reading. Without it, each event joins a reading that is taken for it. */
  emit?(values: Values): void;
  /** Receives the exceptions that have no caller, such as a timer's. */
  onFailure(error: LatticeError): void;
}

const declaredMetrics = new WeakMap<DeviceDefinition, DeclaredMetrics>();
const UNSENT_EVENTS_MAX = 1_000;
const paramsSchema = z.record(z.string(), z.unknown());

/** One device of a definition. Every call into the user's code passes through here, and fails with DEVICE_CODE_FAILED. */
export class RunningDevice {
  readonly #definition: DeviceDefinition;
  readonly #host: DeviceHost;
  readonly #metrics: DeclaredMetrics;
  readonly #settings: Settings;
  #behavior: DeviceBehavior = { read: () => undefined };
  readonly #switches = new Map<string, Switch>();
  #timers: Set<Timer> | undefined;
  #unsentEvents: Values[] | undefined;
  #steppedMs: number;
  #isReading = false;
  /** Set while the definition is not started, which includes a restart. `#isEnded` is final. */
  #isStopped = false;
  #isEnded = false;
  #secrets: Secrets | undefined;
  #restarting: Promise<void> | undefined;

  private constructor(definition: DeviceDefinition, host: DeviceHost) {
    [this.#definition, this.#host, this.#secrets] = [definition, host, host.secrets];
    this.#metrics = declaredMetrics.get(definition) ?? new DeclaredMetrics(definition.metrics);
    declaredMetrics.set(definition, this.#metrics);
    this.#settings = { ...host.settings };
    this.#steppedMs = host.clock.monotonicMs();
  }

  /** Runs the definition's `start`, and turns its switches off. */
  static async start(definition: DeviceDefinition, host: DeviceHost): Promise<RunningDevice> {
    const device = new RunningDevice(definition, host);
    await device.#start();
    return device;
  }

  async #start(): Promise<void> {
    try {
      this.#adopt(await this.run(() => this.#definition.start(this.#context())));
      for (const each of this.#switches.values()) await each.command(false);
    } catch (error) {
      await this.#stop();
      throw error;
    }
  }

  /** If a declared secret has changed, or the last restart has failed, stops the definition and starts it again. Never rejects. */
  applySecrets(secrets: Secrets): Promise<void> {
    const restart = async (): Promise<void> => {
      const hasChanged = this.#definition.secrets?.some((name) => secrets[name] !== this.#secrets?.[name]);
      if (this.#isEnded || !(hasChanged || this.#isStopped)) return;
      await this.#stop();
      [this.#secrets, this.#isStopped] = [secrets, false];
      await this.#start();
      this.#host.report();
    };
    this.#restarting = Promise.resolve(this.#restarting).then(restart).catch(this.#host.onFailure);
    return this.#restarting;
  }

  get switches(): string[] {
    return [...this.#switches.keys()];
  }

  get areSwitchesOff(): boolean {
    return [...this.#switches.values()].every(({ isOn }) => isOn === false);
  }

  /** The names of the definition's own methods. */
  get ownMethods(): string[] {
    return Object.keys(this.#behavior.methods ?? {});
  }

  get imitation(): DeviceBehavior['imitate'] {
    return this.#behavior.imitate;
  }

  /** The units, kinds and switches, for the device's `meta` message. */
  get description(): Pick<DeviceMeta, 'metrics' | 'outputs' | 'hasLeases'> {
    const outputs = this.switches;
    return { metrics: this.#metrics.description, outputs, ...(outputs.length > 0 && { hasLeases: true }) };
  }

  /** Steps the simulation, and runs some of the user's code. The result is a promise only if that code's is. */
  run<T>(action: () => T): T {
    try {
      if (this.#host.isSimulated) this.#step();
      const result = action();
      return result instanceof Promise ? (result.catch((error) => Promise.reject(this.#failure(error))) as T) : result;
    } catch (error) {
      throw this.#failure(error);
    }
  }

  /** Like `run`, for an action that has no caller. */
  runDetached(action: () => unknown): void {
    (async () => this.run(action))().catch(this.#host.onFailure);
  }

  /** The values for a reading, which are empty if there is nothing to send. */
  read(): Values | Promise<Values> {
    this.#isReading = true;
    try {
      const given = this.run(() => this.#behavior.read());
      return given instanceof Promise ? given.then((values) => this.#valuesOf(values)) : this.#valuesOf(given);
    } finally {
      this.#isReading = false;
    }
  }

  /** Switches, and asks for a reading. With `backMs`, it switches back after that time, unless another command comes first. */
  async setSwitch(name: string, isOn: boolean, backMs?: number): Promise<void> {
    const state = this.#switches.get(name);
    if (state === undefined) {
      const names = this.switches.join(', ') || 'none';
      throw new LatticeError('DEVICE_ARGUMENTS_INVALID', `Unknown switch "${name}"; available: ${names}.`);
    }
    await state.set(isOn, backMs);
  }

  /** The built-in methods, the switches as `gpio`, and the definition's own methods. */
  methods(machine: Pick<Parameters<typeof builtInMethods>[0], 'identify' | 'read'>): Record<string, Method> {
    const setGpio = async (name: string, isOn: boolean, { pulseMs, leaseMs }: Timing): Promise<void> => {
      await this.setSwitch(name, isOn, pulseMs ?? leaseMs);
      // The response gives the state after the pulse.
      if (pulseMs !== undefined) await delay(this.#host.clock, pulseMs).then(() => this.#switches.get(name)?.idle());
    };
    const methods = builtInMethods({ ...machine, ...(this.#switches.size > 0 && { setGpio }) });
    for (const name of this.ownMethods) {
      const call = async (params: Record<string, unknown>): Promise<unknown> => {
        const own = this.#behavior.methods?.[name];
        if (own === undefined) throw new LatticeError('DEVICE_BUSY', 'The device is starting again.');
        const result = await (async () => this.run(() => own(params)))().catch(refuse);
        this.#host.report();
        return result;
      };
      methods[name] = method(paramsSchema, call, { hasEffect: true });
    }
    return methods;
  }

  /** Offers a changed setting. It rejects with the user's own error, whose message is the reason for the refusal. */
  async offerSettings(settings: Settings, changed: string): Promise<void> {
    this.run(() => {});
    await this.#behavior.onSettings?.(settings, changed);
  }

  applySettings(settings: Settings): void {
    Object.assign(this.#settings, settings);
  }

  /** Cancels the timers, and turns the switches off for good. Resolves with whether any was not off. Idempotent. */
  async turnOff(): Promise<boolean> {
    this.#isEnded = true;
    if (this.#restarting) await this.#restarting;
    return this.#turnOff();
  }

  async #turnOff(): Promise<boolean> {
    if (this.#isStopped) return false;
    this.#isStopped = true;
    for (const timer of this.#timers ?? []) timer.cancel();
    const commands = [...this.#switches.values()].map(async (each) => {
      const wasOff = await each.stop();
      await each.command(false).catch(this.#host.onFailure);
      return wasOff;
    });
    return (await Promise.all(commands)).includes(false);
  }

  /** Turns the switches off, and runs the device's `stop`. Never rejects. */
  async stop(): Promise<void> {
    await this.turnOff();
    await this.#stop();
  }

  async #stop(): Promise<void> {
    await this.#turnOff();
    const behavior = this.#behavior;
    this.#behavior = { read: () => undefined };
    if (behavior.stop) await (async () => this.run(() => behavior.stop?.()))().catch(this.#host.onFailure);
  }

  #adopt(behavior: DeviceBehavior): void {
    const names = Object.keys(behavior?.switches ?? {});
    const fields = new Set([...names, ...this.#metrics.names]);
    const other = names.find((name) => (this.#metrics.typeOf(name) ?? 'boolean') !== 'boolean');
    const faults =
      behaviorFaultsOf(behavior) ??
      (other && `the metric ${other} is also a switch, so it needs kind: 'state'`) ??
      (fields.size > DECLARED_METRICS_MAX ? `more than ${DECLARED_METRICS_MAX} metrics and switches` : undefined);
    if (faults !== undefined)
      throw failureOf(`start() returned an invalid device: ${faults}`, this.#host.name, this.#host.file);
    this.#behavior = behavior;
    this.#switches.clear();
    for (const name of names) this.#switches.set(name, this.#switchOf(name, behavior));
  }

  #switchOf(name: string, behavior: DeviceBehavior): Switch {
    return new Switch({
      clock: this.#host.clock,
      drive: (isOn) => this.run(() => behavior.switches?.[name]?.(isOn)),
      after: (delayMs, callback) => this.#after(delayMs, callback),
      onChange: () => this.#host.report(),
    });
  }

  #valuesOf(given: unknown): Values {
    let values: Record<string, Values[string]>;
    try {
      values = given === undefined ? {} : this.#metrics.check(given);
    } catch (error) {
      throw failureOf(error, this.#host.name, this.#host.file);
    }
    Object.assign(values, this.#unsentEvents?.shift());
    if (this.#unsentEvents?.length) this.#after(1, () => this.#host.report());
    if (given === undefined || this.#switches.size === 0) return values;
    for (const [name, { isOn }] of this.#switches) if (this.#metrics.typeOf(name) === undefined) values[name] = isOn;
    return values;
  }

  #emit(values: Values): void {
    if (!this.#isStopped) this.#host.emit?.(values);
    if (this.#isStopped || this.#host.emit) return;
    this.#unsentEvents ??= [];
    if (this.#unsentEvents.length >= UNSENT_EVENTS_MAX)
      throw new Error(`emit() has ${UNSENT_EVENTS_MAX} events waiting`);
    this.#unsentEvents.push(values);
    if (!this.#isReading) this.#host.report();
  }

  #step(): void {
    const elapsedMs = this.#host.clock.monotonicMs() - this.#steppedMs;
    if (elapsedMs <= 0) return;
    this.#steppedMs += elapsedMs;
    const result: unknown = this.#behavior.step?.(elapsedMs);
    if (!(result instanceof Promise)) return;
    result.catch(() => {});
    throw new Error('step() must not be async');
  }

  #failure(error: unknown): LatticeError {
    if (error instanceof LatticeError && error.code === 'DEVICE_CODE_FAILED') return error;
    return failureOf(error, this.#host.name, placeOf(error) ?? this.#host.file);
  }

  #after(delayMs: number, callback: () => unknown): () => void {
    if (!(delayMs >= 0 && delayMs < 2 ** 31))
      throw new RangeError(`clock.after() needs 0 ms to 24 days, not ${delayMs}`);
    if (this.#isStopped) return () => {};
    this.#timers ??= new Set();
    const timer = this.#host.clock.setTimer(delayMs, () => {
      this.#timers?.delete(timer);
      this.runDetached(callback);
    });
    this.#timers.add(timer);
    return () => void (this.#timers?.delete(timer) && timer.cancel());
  }

  #context(): DeviceContext {
    const host = this.#host;
    const { name, isSimulated, clock, random } = host;
    return {
      name,
      isSimulated,
      clock: {
        now: () => Math.round(clock.wallMs()),
        hour: () => host.hourAt(clock.wallMs()),
        after: (delayMs, callback) => this.#after(delayMs, callback),
      },
      random: Object.assign(() => random.next(), {
        between: (min: number, max: number) => min + (max - min) * random.next(),
        normal: (mean: number, standardDeviation: number) => mean + standardDeviation * random.gaussian(),
      }),
      settings: this.#settings,
      secrets: declaredSecrets(this.#definition.secrets ?? [], this.#secrets),
      // The reading under way has the present values, and asking for another from within it would never end.
      report: () => void (this.#isReading || host.report()),
      emit: (metric, value = true) => this.#emit(this.#metrics.eventOf(metric, value)),
    };
  }
}

/** Reading a name that is not declared throws, since it would otherwise look like a secret that nobody has set. */
function declaredSecrets(names: readonly string[], all: Secrets = {}): DeviceContext['secrets'] {
  return new Proxy(Object.fromEntries(names.map((name) => [name, all[name]])), {
    get(known, name) {
      if (name in known || typeof name !== 'string' || ['then', 'toJSON'].includes(name))
        return Reflect.get(known, name);
      throw new Error(`Add ${name} to the definition's secrets: defineDevice({ secrets: ['${name}'], … })`);
    },
  });
}
