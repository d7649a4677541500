import type { Random } from '../../core/base/random/index.ts';
import { type Clock, delay } from '../../core/base/time/index.ts';
import type { Refusal } from '../../core/device/link/index.ts';
import type { DeviceTls } from '../../core/device/tls/index.ts';
import { afterFailure, recordFor, runningVersion, Updater, type UpdateState } from '../../core/device/updates/index.ts';
import type { Json, ShadowState } from '../../core/protocol/index.ts';
import type { UpdatesConfig } from './config.ts';
import { MemoryReleases } from './memory-releases.ts';

export interface SimUpdatesOptions {
  config: UpdatesConfig;
  trustedKeys: () => readonly string[];
  device: string;
  account: { username?: string | undefined; password?: string | undefined };
  tls?: DeviceTls | undefined;
  /** The device's count of acknowledged readings. */
  acknowledged: () => number;
  isUp: () => boolean;
  /** Called after a simulated restart, when the shadow must be fetched again. */
  onStarted: () => void;
  onChange: () => void;
  onFault: (error: unknown) => void;
  clock: Clock;
  random: Random;
}

/** Simulated restart time. */
const START_MS = 100;

/** Runs the real Updater for a simulated device. A restart is only a pause, and keeps the connection. */
export class SimUpdates {
  readonly #options: SimUpdatesOptions;
  readonly #releases = new MemoryReleases();
  /** A fixed random number in [0, 1), compared with a fault's `share`, so that the same devices fail for every version. */
  readonly #luck: number;
  readonly #stopped = new AbortController();
  #updater: Updater | undefined;
  #starting: Promise<void>;

  constructor(options: SimUpdatesOptions) {
    this.#options = options;
    this.#luck = options.random.next();
    this.#starting = this.#start();
  }

  linkUp(): void {
    this.#updater?.linkUp();
  }

  linkDown(): void {
    this.#updater?.linkDown();
  }

  reported(): ShadowState {
    return this.#updater?.reported() ?? {};
  }

  /** Passes the shadow's desired release to the Updater. Ignored during a restart; the shadow is delivered again afterwards. */
  desire(value: Json): Refusal[] {
    return this.#updater?.desire(value) ?? [];
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#starting;
    await this.#updater?.stop();
  }

  async #start(): Promise<void> {
    const { config, clock, random, onStarted } = this.#options;
    let state = await this.#releases.load();
    let record = recordFor(state, undefined);
    while (state.trial !== undefined && this.#hasFault(state, 'crash') && !this.#stopped.signal.aborted) {
      await delay(clock, START_MS, this.#stopped.signal);
      ({ state, record } = afterFailure(state, record, 'exited with code 1'));
      await this.#releases.save(state);
    }
    const isSilent = this.#hasFault(state, 'silent');
    const updater = await Updater.open({
      ...this.#options,
      random,
      program: config.program,
      gate: config,
      store: this.#releases,
      acknowledged: isSilent ? () => 0 : this.#options.acknowledged,
      restart: () => {
        this.#starting = this.#restart();
      },
    });
    if (this.#stopped.signal.aborted) return;
    this.#updater = updater;
    updater.start();
    if (!this.#options.isUp()) return;
    updater.linkUp();
    onStarted();
  }

  async #restart(): Promise<void> {
    const ended = this.#updater;
    this.#updater = undefined;
    await ended?.stop();
    await delay(this.#options.clock, START_MS, this.#stopped.signal);
    if (!this.#stopped.signal.aborted) await this.#start();
  }

  #hasFault(state: UpdateState, kind: 'crash' | 'silent'): boolean {
    const version = runningVersion(state);
    return this.#options.config.faults.some(
      (fault) => fault.version === version && fault.kind === kind && this.#luck < fault.share,
    );
  }
}
