import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from 'pino';
import { codeOf, messageOf } from '../core/base/errors/index.ts';
import { serial } from '../core/base/structures/index.ts';
import { type Clock, repeat, type Timer } from '../core/base/time/index.ts';
import type { Recorder } from '../core/device/uplink/index.ts';
import { INPUT_STATUS } from '../core/protocol/device-meta.ts';
import { type Declared, declaring, type Values } from '../core/protocol/index.ts';
import type { ShimConfig } from './config.ts';
import { GpioInputs } from './gpio/index.ts';
import { HARDWARE_STATUS, type HardwareCheck } from './hardware-check.ts';
import { Reporting } from './reporting.ts';
import type { SensorFs } from './sensor-fs.ts';
import { INPUT_PREFIX, SensorNames } from './sensor-names.ts';
import { Sensors } from './sensors.ts';
import { calibrated, type Settings } from './settings.ts';

export interface SamplingDeps {
  fs: SensorFs;
  clock: Clock;
  log: Logger;
  settings: () => Settings;
  recorder: Pick<Recorder, 'record' | 'recordOwn'>;
  checkHardware?: HardwareCheck | undefined;
}

/** How late a sample may be before the shim counts as unhealthy; it allows for slow drivers and SD cards. */
const LATE_MS_MAX = 30_000;
const FIRST_CHECK_MS = 30_000;

/** Samples the machine's sensors periodically and records the values selected for publishing. */
export class Sampling {
  readonly #config: ShimConfig;
  readonly #deps: SamplingDeps;
  readonly names: SensorNames;
  readonly #sensors: Sensors;
  readonly #inputs: GpioInputs;
  readonly #reporting = new Reporting();
  #timer: Timer | undefined;
  #isStopping = false;
  #inFlight: Promise<unknown> = Promise.resolve();
  readonly #slowWrites = serial();
  readonly #openedMs: number;
  #doneMs: number;
  #latest: Values = {};

  private constructor(config: ShimConfig, deps: SamplingDeps, names: SensorNames) {
    const { fs, clock, log } = deps;
    this.#config = config;
    this.#deps = deps;
    this.names = names;
    this.#openedMs = clock.monotonicMs();
    this.#doneMs = this.#openedMs;
    this.#sensors = new Sensors({
      fs,
      clock,
      names,
      isEnabled: (driver) => config.drivers[driver],
      onLate: (driver, sensor) => log.warn({ driver, sensor }, 'sensors are not responding; marked unavailable'),
    });
    this.#inputs = new GpioInputs({
      lines: config.gpio.inputs,
      clock,
      onChange: () => this.#record(this.#inputs.values),
      onFault: (input, error) => log.warn({ input, err: messageOf(error) }, 'a GPIO line cannot be read'),
    });
  }

  static async open(config: ShimConfig, deps: SamplingDeps): Promise<Sampling> {
    const names = await SensorNames.open(join(config.dataDir, 'sensor-names.json'), (reason) =>
      deps.log.warn({ reason }, 'could not read the saved sensor names; reassigning them'),
    );
    return new Sampling(config, deps, names);
  }

  get intervalMs(): number {
    return this.#deps.settings().intervalMs ?? this.#config.intervalMs;
  }

  /** Whether samples are taken on time and reach the disk. */
  get isWell(): boolean {
    return this.#deps.clock.monotonicMs() - this.#doneMs <= this.intervalMs + LATE_MS_MAX;
  }

  /** Reads and publishes all sensors. A slow sensor that is still measuring returns its previous value. */
  async readNow(): Promise<Values> {
    const values = await this.#sample(true);
    const failed = Object.fromEntries(this.#sensors.failing.map((name) => [name, null]));
    return { ...this.#latest, ...failed, ...values };
  }

  /** Records the values of a serial port, command or Modbus unit. `tsMs` defaults to now. Never rejects. */
  recordInput(read: Values, declared?: Declared, tsMs?: number): Promise<void> {
    const values = calibrated(read, this.#deps.settings());
    if (tsMs === undefined) this.#latest = { ...this.#latest, ...values };
    return this.#record(values, tsMs !== undefined, declared, tsMs);
  }

  start(): void {
    if (this.#isStopping) return;
    if (this.#timer === undefined) this.#inputs.start();
    this.#timer?.cancel();
    this.#timer = repeat(this.#deps.clock, this.intervalMs, async () => {
      await this.#sample(false);
      await this.#checkHardware();
    });
  }

  /** Resolves when the last reading is on disk. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#timer?.cancel();
    await this.#inputs.stop();
    await Promise.all([this.#inFlight, this.#slowWrites.idle()]);
  }

  /** Makes the metrics of the inputs that `next` removes or changes unavailable. Never rejects. */
  async endInputs(next: ShimConfig): Promise<void> {
    const inputsOf = ({ serial, commands, modbus, gpio }: ShimConfig) =>
      new Map(Object.entries({ ...serial, ...commands, ...modbus, ...gpio.inputs }));
    const metrics = [...inputsOf(this.#config)].flatMap(([input, settings]) => {
      if (isDeepStrictEqual(settings, inputsOf(next).get(input))) return [];
      if (input in this.#config.gpio.inputs) return input;
      const fields = [...this.names.entries()].filter(([key]) => key.startsWith(`${INPUT_PREFIX}${input} `));
      const points =
        input in this.#config.modbus ? Object.keys(this.#latest).filter((name) => name.startsWith(`${input}.`)) : [];
      return [`${input}_status`, ...fields.map(([, name]) => name), ...points];
    });
    if (metrics.length > 0) await this.#record(Object.fromEntries(metrics.map((name) => [name, null])), true);
  }

  /** Publishes what is missing whenever that changes. A sensor first gets time to respond. */
  async #checkHardware(): Promise<void> {
    const { checkHardware, clock, log } = this.#deps;
    if (checkHardware === undefined || clock.monotonicMs() - this.#openedMs < FIRST_CHECK_MS) return;
    const status = (await checkHardware(this.#sensors.working, this.#inputs.faults)) ?? INPUT_STATUS.ok;
    if (status === this.#latest[HARDWARE_STATUS] || this.#isStopping) return;
    if (status !== INPUT_STATUS.ok) log.warn({ status }, 'hardware is missing');
    await this.recordInput({ [HARDWARE_STATUS]: status });
  }

  #sample(isAll: boolean): Promise<Values> {
    const record = async (read: Values): Promise<Values> => {
      const values = calibrated(read, this.#deps.settings());
      this.#latest = { ...this.#latest, ...values };
      await this.#record(values, isAll);
      return values;
    };
    const onSlow = (read: Values): void => {
      if (!this.#isStopping) void this.#slowWrites(() => record(read));
    };
    const sample = this.#sensors.read(onSlow).then((read) => record({ ...read, ...this.#inputs.values }));
    this.#inFlight = sample;
    return sample;
  }

  async #record(values: Values, isAll = false, declared?: Declared, tsMs?: number): Promise<void> {
    const { clock, settings, recorder, log } = this.#deps;
    const selected = this.#reporting.select(values, isAll ? {} : settings(), clock.monotonicMs());
    try {
      const stated = declaring(selected, declared);
      if (Object.keys(selected).length > 0)
        await (tsMs === undefined ? recorder.recordOwn(stated) : recorder.record(stated, tsMs));
      await this.names.save();
      this.#doneMs = clock.monotonicMs();
    } catch (error) {
      log.error({ code: codeOf(error), err: messageOf(error) }, 'could not write a reading to disk');
    }
  }
}
