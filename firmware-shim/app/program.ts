import { addAbortListener } from 'node:events';
import { join } from 'node:path';
import { z } from 'zod';
import { LatticeError } from '../../core/base/errors/index.ts';
import { makePrivateDirectory } from '../../core/base/files/index.ts';
import { waitAtMost } from '../../core/base/time/index.ts';
import { method, type Timing } from '../../core/device/calls/index.ts';
import type { Refusal, Secrets } from '../../core/device/link/index.ts';
import { inputNames } from '../../core/device/setup/inputs-config.ts';
import { APP_TRACK, FIRMWARE_TRACK } from '../../core/device/updates/index.ts';
import type { ShadowState, Values } from '../../core/protocol/index.ts';
import type { ShimConfig } from '../config.ts';
import { Input, WAITING } from '../inputs/input.ts';
import { SETTING_NAMES } from '../settings.ts';
import { AppProcess, type AppProcessOptions, notRunning } from './app-process.ts';
import type { AppDeps } from './deps.ts';
import type { Entry } from './entry.ts';
import type { Description } from './messages.ts';
import type { AppState } from './state-file.ts';

const SHIM_METHODS = ['ping', 'identify', 'read', 'logs', 'reboot', 'confirmOff'];
/** Half of the shim's limit, so that methods that never return cannot block its own, or the switches. */
const METHODS_IN_FLIGHT_MAX = 8;
const READ_TIMEOUT_MS = 2_000;
/** How long a stop or an update waits for the start that turns the switches off. */
const LAST_START_MS = 5_000;
const paramsSchema = z.record(z.string(), z.unknown());

/** Makes the user's program a part of the device: its readings, switches, methods and settings. */
export class Program {
  readonly #config: ShimConfig;
  readonly #deps: AppDeps;
  readonly #state: AppState;
  readonly #input: Input;
  readonly #otherInputs: string[];
  /** Set while the program serves requests. */
  #child: AppProcess | undefined;
  /** When this run had its first reading with a value, and the count of acknowledged readings until then. */
  #first: { atMs: number; acknowledged: number; askAtMs?: number; hasReadAgain?: boolean } | undefined;
  /** The last run that started without a value. */
  #warnedOf: AppProcess | undefined;
  #methodsInFlight = 0;
  /** The status, apart from `warning`. */
  #problem: string | undefined;
  /** Undefined until the site has answered for the first time. */
  #secrets: Secrets | undefined;
  /** The secrets that the running program has declared. */
  #secretNames: readonly string[] = [];

  constructor(config: ShimConfig, deps: AppDeps, state: AppState) {
    this.#config = config;
    this.#deps = deps;
    this.#state = state;
    let name = 'app';
    while (inputNames(config).includes(name)) name += '_';
    this.#input = new Input(name, deps);
    this.#otherInputs = deps.meta.inputs ?? [];
    this.#offer(state.description !== undefined);
  }

  get settingNames(): string[] {
    return Object.keys(this.settings);
  }

  /** The present values, apart from `intervalMs`, which the shim reports. */
  get settings(): ShadowState {
    const { intervalMs, ...own } = this.#state.description?.settings ?? {};
    return own;
  }

  get saved(): ShadowState {
    return picked(this.#state.saved, this.settingNames);
  }

  /** Whether the device has a program that cannot serve requests now, as during a restart. */
  get isDown(): boolean {
    return this.#state.description !== undefined && this.#child === undefined;
  }

  /** Names the switches that may be on, until a program turns them off or an operator calls `confirmOff`. */
  get warning(): string | undefined {
    const names = this.#state.stuck.join(', ').slice(0, 80);
    return names === '' ? undefined : `Switches may still be on: ${names}. Turn them off, then call confirmOff.`;
  }

  /** Returns whether the program must start again to get them. One that is still starting may have declared any. */
  takeSecrets(secrets: Secrets | undefined): boolean {
    const before = this.#secrets;
    this.#secrets = secrets;
    const names = this.#child ? this.#secretNames : Object.keys({ ...before, ...secrets });
    return names.some((name) => before?.[name] !== secrets?.[name]);
  }

  /** Runs the program until it fails or the signal aborts, and leaves its switches off. Resolves with the failure, as AppProcess does. */
  run(entry: Entry, signal: AbortSignal): Promise<string | undefined> {
    const ended = Promise.withResolvers<void>();
    const listener = addAbortListener(signal, () => ended.resolve());
    return this.#run(entry, ended.promise).finally(() => listener[Symbol.dispose]());
  }

  async #run(entry: Entry, ended: Promise<void>): Promise<string | undefined> {
    const { clock, log, uplink, shadow } = this.#deps;
    const home = join(this.#config.dataDir, 'app', 'home');
    // Without it, the child fails to start, which is reported.
    await makePrivateDirectory(home).catch(() => {});
    const options: AppProcessOptions = {
      ...entry,
      home,
      clock,
      device: this.#config.device,
      settings: this.#withInterval(this.#state.saved),
      secrets: this.#secrets,
      nowMs: () => uplink.timestamps.nowMs(),
      onReading: (values) => this.#record(values),
      onLine: (line, isError) => log[isError ? 'warn' : 'info']({ source: 'app' }, line),
      onSkipped: (reason) => this.#input.skip(reason),
    };
    const child = new AppProcess(options);
    const description = await Promise.race([child.started, ended]);
    const clash = description && this.#clashIn(description);
    if (clash) child.fail(`has ${clash}, which the shim uses; choose another name`);
    else if (description) {
      await this.#adopt(description);
      this.#secretNames = description.secrets ?? [];
      this.#child = child;
      child.ask('run').catch(() => {});
      shadow.report();
      // Requests the shadow again, for the settings that only this program knows.
      shadow.linkUp();
    }
    const how = (await Promise.race([child.failed, ended])) ?? undefined;
    const wasRunning = this.#child !== undefined;
    this.#child = undefined;
    let areOff = await child.stop();
    this.#first = undefined;
    const switches = this.#state.description?.switches ?? [];
    if (how !== undefined) await this.showFailure(how, wasRunning && areOff);
    if (wasRunning && !areOff && switches.length > 0) {
      // Only the program knows how to turn its switches off, which it does when it starts.
      const again = new AppProcess({ ...options, onReading: () => {} });
      await Promise.race([again.started, ended.then(() => waitAtMost(clock, LAST_START_MS, again.started))]);
      areOff = await again.stop();
    }
    if (wasRunning && areOff) await this.#state.change({ inUse: [] });
    if (this.#state.inUse.length > 0) await this.#setStuck(this.#mayBeOn);
    if (wasRunning) await this.#deps.record(this.#all(switches, areOff ? false : null));
    return how;
  }

  /** Makes the metrics unavailable, with the reason as the status. */
  async showFailure(how: string, areSwitchesOff = false): Promise<void> {
    const { fields = [], switches = [] } = this.#state.description ?? {};
    this.#offer(true);
    const values = { ...this.#all(fields, null), ...(areSwitchesOff && this.#all(switches, false)) };
    await this.#report(values, `The program ${how}.`);
  }

  /** No program runs. `problem` says why, if one should. */
  async clear(problem: string | undefined): Promise<void> {
    const hadProgram = this.#state.description !== undefined || this.#deps.meta.inputs?.includes(this.#status);
    await this.#adopt(undefined, problem !== undefined);
    if (hadProgram || problem !== undefined) await this.#report({}, problem);
    if (hadProgram) this.#deps.shadow.linkUp();
  }

  /**
   * Whether a reading of this run was acknowledged, and `read` still returned `stayMs` later; polling this asks for that `read`. Otherwise
   * a program could pass its trial before its hang is detected.
   */
  isHealthy(stayMs: number): boolean {
    const { clock, updates } = this.#deps;
    const [child, first, nowMs] = [this.#child, this.#first, clock.monotonicMs()];
    if (child === undefined || first === undefined) return false;
    if (!first.hasReadAgain && nowMs >= Math.max(first.askAtMs ?? 0, first.atMs + stayMs)) {
      first.askAtMs = nowMs + READ_TIMEOUT_MS;
      const onRead = (): void => {
        first.hasReadAgain = true;
      };
      child.ask('call', 'read', {}).then(onRead, () => {});
    }
    return first.hasReadAgain === true && updates.acknowledged() > first.acknowledged;
  }

  async read(): Promise<void> {
    await waitAtMost(this.#deps.clock, READ_TIMEOUT_MS, this.#child && this.#callMethod('read', {})).catch(() => {});
  }

  /** While the program is down, its settings wait for its next start. */
  async apply(desired: ShadowState): Promise<Refusal[]> {
    const [child, { settingNames }, { description, saved }] = [this.#child, this, this.#state];
    const asked = child?.ask('settings', this.#withInterval(picked(desired, settingNames)));
    const result = await (asked && child?.inTime('onSettings', asked).catch(() => undefined));
    if (result === undefined || description === undefined || this.#child !== child) return [];
    // Keeps the previous program's settings too, in case of a rollback while offline.
    const others = picked(
      saved,
      Object.keys(desired).filter((name) => !settingNames.includes(name)),
    );
    await this.#state.change({
      saved: { ...others, ...picked(result.saved, settingNames) },
      description: { ...description, settings: result.current },
    });
    return result.refused;
  }

  get #mayBeOn(): string[] {
    return [...new Set([...this.#state.stuck, ...this.#state.inUse])];
  }

  get #status(): string {
    return `${this.#input.name}_status`;
  }

  #withInterval(settings: ShadowState): ShadowState {
    const intervalMs = this.#deps.intervalMs();
    return intervalMs === undefined ? settings : { ...settings, intervalMs };
  }

  #all(fields: string[], value: false | null): Values {
    return this.#input.renamed(Object.fromEntries(fields.map((field) => [field, value])));
  }

  #record(values: Values): Promise<void> {
    const { clock, log, updates } = this.#deps;
    if (Object.values(values).some((value) => value !== null))
      this.#first ??= { atMs: clock.monotonicMs(), acknowledged: updates.acknowledged() };
    const named = this.#input.renamed(values);
    // The last reading of a failed program does not make its status `ok`.
    if (this.#child === undefined) return this.#deps.record(named);
    if (this.#first === undefined && this.#warnedOf !== this.#child) {
      this.#warnedOf = this.#child;
      log.warn('the program read only null or NaN, and cannot pass a trial until it reads a value');
    }
    return this.#report(named, this.#first === undefined ? WAITING : undefined);
  }

  #report(values: Values, problem: string | undefined): Promise<void> {
    this.#problem = problem;
    return this.#input.report(values, [this.warning, problem].join(' ').trim() || undefined);
  }

  async #setStuck(stuck: string[]): Promise<void> {
    await this.#state.change({ stuck, inUse: this.#child ? this.#state.inUse : [] });
    this.#offer(true);
    this.#deps.shadow.report();
    await this.#report({}, this.#problem);
  }

  #clashIn({ fields, switches, methods, settings }: Description): string | undefined {
    const { calls, otherSettings } = this.#deps;
    const among = (kind: string, names: string[], taken: readonly string[]): string[] =>
      names.filter((name) => taken.includes(name)).map((name) => `a ${kind} named ${name}`);
    const shimSettings = [...SETTING_NAMES, ...otherSettings, ...[APP_TRACK, FIRMWARE_TRACK].flatMap(Object.values)];
    return [
      ...among('switch', switches, calls.outputs),
      ...among('metric', fields, [...this.#otherInputs, this.#status]),
      ...among('method', methods, SHIM_METHODS),
      ...among(
        'setting',
        Object.keys(settings),
        shimSettings.filter((name) => name !== 'intervalMs'),
      ),
    ][0];
  }

  async #adopt(description: Description | undefined, isWatched = true): Promise<void> {
    const gone = this.#state.description?.fields.filter((field) => !description?.fields.includes(field)) ?? [];
    // A program turns its switches off when it starts.
    const inUse = description?.switches ?? [];
    await this.#state.change({ description, inUse, stuck: this.#mayBeOn.filter((name) => !inUse.includes(name)) });
    this.#offer(isWatched);
    for (const field of description?.fields ?? []) {
      const metric = this.#input.metricOf(field);
      if (metric !== field)
        this.#deps.log.warn({ field, metric }, 'another sensor has the name of a metric of the program');
    }
    await this.#deps.record(this.#all(gone, null));
    // The first reading then changes the status, so that no dead-band holds it back from the trial. A failure stays the status until then.
    if (description !== undefined) await this.#report({}, this.#problem ?? WAITING);
  }

  /** Updates the device's methods and its `meta` message. */
  #offer(isWatched: boolean): void {
    const { meta, calls, uplink } = this.#deps;
    const { metrics, switches = [], methods = [] } = this.#state.description ?? {};
    const setters = this.#input.renamed(
      Object.fromEntries(switches.map((output) => [output, this.#switch.bind(this, output)])),
    );
    const callOf = (name: string) =>
      method(paramsSchema, (params) => this.#callMethod(name, params), { hasEffect: true });
    const confirmOff = method(paramsSchema, () => this.#setStuck([]), { hasEffect: true });
    calls.offer({
      methods: {
        ...Object.fromEntries(methods.map((name) => [name, callOf(name)])),
        ...(this.warning && { confirmOff }),
      },
      switches: new Map(Object.entries(setters)),
    });
    const before = JSON.stringify(meta);
    const inputs = isWatched || this.warning ? [...this.#otherInputs, this.#status] : this.#otherInputs;
    meta.inputs = inputs.length === 0 ? undefined : inputs;
    meta.metrics = metrics && this.#input.renamed(metrics);
    // The site refuses outputs that a list omits, so it includes the shim's own.
    meta.outputs = switches.length === 0 ? undefined : [...Object.keys(setters), ...calls.outputs];
    if (JSON.stringify(meta) !== before) uplink.link.publish('meta', JSON.stringify(meta), { qos: 1, retain: true });
  }

  async #switch(output: string, value: boolean, timing: Timing): Promise<void> {
    if (this.#child === undefined) throw notRunning();
    await this.#child.inTime(
      `switching ${output}`,
      this.#child.ask('call', 'gpio', { output, value, ...timing }),
      timing.pulseMs,
    );
  }

  async #callMethod(name: string, params: Record<string, unknown>): Promise<unknown> {
    if (this.#child === undefined) throw notRunning();
    if (this.#methodsInFlight >= METHODS_IN_FLIGHT_MAX)
      throw new LatticeError('DEVICE_BUSY', `${METHODS_IN_FLIGHT_MAX} calls of the program have not returned.`);
    this.#methodsInFlight++;
    return this.#child.ask('call', name, params).finally(() => this.#methodsInFlight--);
  }
}

function picked(state: ShadowState, names: string[]): ShadowState {
  return Object.fromEntries(Object.entries(state).filter(([name]) => names.includes(name)));
}
