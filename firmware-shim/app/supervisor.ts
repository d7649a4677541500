/*
 * The data folder of the user's program:
 *
 *   app/releases/   its archives and update state, as release-folder.ts describes
 *   app/program/    the running archive, unpacked
 *   app/home/       its working folder, which updates keep
 *   app/state.json  see state-file.ts
 */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Refusal } from '../../core/device/link/index.ts';
import {
  APP_PREFIX,
  APP_TRACK,
  afterFailure,
  parseWanted,
  recordFor,
  runningVersion,
  Updater,
} from '../../core/device/updates/index.ts';
import { codeOf, messageOf } from '../../core/errors/index.ts';
import { makePrivateDirectory } from '../../core/files/index.ts';
import type { Json, ShadowState } from '../../core/protocol/index.ts';
import { delay, type Timer } from '../../core/time/index.ts';
import type { ShimConfig } from '../config.ts';
import { ReleaseFolder, STABLE_MS, started, updaterOptions } from '../updates/index.ts';
import type { AppDeps } from './deps.ts';
import { localEntry, unpacked } from './entry.ts';
import { Program } from './program.ts';
import { type AppState, openAppState } from './state-file.ts';

/** The wait after a failure. A confirmed program waits longer, since its hardware may only be late after a boot. */
const RETRY_MS = { trial: 1_000, confirmed: 10_000 };

/** Does for the user's program what the launcher does for the shim: runs the selected release, and rolls back one that keeps failing. */
export class Supervisor {
  readonly program: Program;
  /** Each run has its own, as each run of the shim does. */
  updater: Updater | undefined;
  readonly #config: ShimConfig;
  readonly #deps: AppDeps;
  readonly #state: AppState;
  readonly #folder: ReleaseFolder;
  readonly #onFault: (error: unknown) => void;
  readonly #stopping = new AbortController();
  readonly #firstOpened = Promise.withResolvers<void>();
  #desired: Json | undefined;
  #endRun = (): void => {};
  #running: Promise<void> | undefined;

  static async open(config: ShimConfig, deps: AppDeps): Promise<Supervisor> {
    const onFault = (error: unknown): void =>
      deps.log.warn({ code: codeOf(error), reason: messageOf(error) }, 'program management failed');
    if (deps.file !== undefined) localEntry(deps.file);
    await makePrivateDirectory(join(config.dataDir, 'app')).catch(onFault);
    return new Supervisor(
      config,
      deps,
      await openAppState(join(config.dataDir, 'app', 'state.json'), onFault),
      onFault,
    );
  }

  private constructor(config: ShimConfig, deps: AppDeps, state: AppState, onFault: (error: unknown) => void) {
    this.#config = config;
    this.#deps = deps;
    this.#state = state;
    this.#onFault = onFault;
    this.#folder = new ReleaseFolder({
      directory: join(config.dataDir, 'app', 'releases'),
      onDamaged: (reason) => deps.log.error({ reason }, 'could not determine which program to run'),
    });
    this.program = new Program(config, deps, state);
  }

  start(): void {
    this.#running = this.#keepRunning();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#endRun();
    await this.#running;
  }

  reported(): ShadowState {
    return { ...this.program.settings, ...this.updater?.reported() };
  }

  async apply(desired: ShadowState): Promise<Refusal[]> {
    const value = desired[APP_TRACK.wanted];
    const refused = value === undefined ? [] : await this.#desire(value);
    return [...refused, ...(await this.program.apply(desired))];
  }

  async #desire(value: Json): Promise<Refusal[]> {
    if (this.#deps.file !== undefined)
      return [{ setting: APP_TRACK.wanted, reason: 'The shim was started with --app, and runs only that program.' }];
    await this.#firstOpened.promise;
    const wanted = parseWanted(value);
    if (typeof wanted === 'object') {
      const { slots = {}, failed } = this.updater?.state ?? {};
      const versions = [...Object.values(slots), failed?.version];
      const kept = Object.entries(this.#state.artifacts).filter(([version]) => versions.includes(Number(version)));
      await this.#state.change({ artifacts: { ...Object.fromEntries(kept), [wanted.version]: wanted.name } });
    }
    this.#desired = value;
    return this.updater?.desire(value) ?? [];
  }

  async #keepRunning(): Promise<void> {
    const { file, clock } = this.#deps;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      const { promise: ended, resolve } = Promise.withResolvers<void>();
      this.#endRun = resolve;
      try {
        if (file === undefined) await this.#runRelease(ended, resolve);
        else if (await this.program.run(localEntry(file), ended)) await delay(clock, RETRY_MS.confirmed, signal);
      } catch (error) {
        this.#onFault(error);
        this.#firstOpened.resolve();
        await delay(clock, RETRY_MS.confirmed, signal);
      }
    }
  }

  async #runRelease(ended: Promise<void>, restart: () => void): Promise<void> {
    const { clock, log, updates, uplink, shadow } = this.#deps;
    const [folder, onFault, { program }] = [this.#folder, this.#onFault, this];
    const { signal } = this.#stopping;
    const state = await started({ folder, onFault });
    const [archive, version] = [await folder.programOf(state), runningVersion(state)];
    let record = recordFor(state, await folder.loadLaunched());
    if (archive !== undefined) await folder.saveLaunched(record).catch(onFault);
    const gate = { ...this.#config.updates };
    // The gate passes once this count rises.
    let health = (): number => 0;
    const updater = await Updater.open({
      ...updaterOptions(this.#config, updates),
      program: APP_PREFIX,
      nameOf: (version) => this.#state.artifacts[version],
      store: folder,
      gate,
      acknowledged: () => health(),
      restart,
    });
    this.updater = updater;
    if (this.#desired !== undefined) updater.desire(this.#desired);
    this.#firstOpened.resolve();
    let stable: Timer | undefined;
    let how: string | undefined;
    try {
      const entry =
        archive === undefined
          ? undefined
          : await unpacked(archive, version, join(folder.directory, '../program'), signal);
      // A removal has nothing to prove.
      if (entry === undefined) gate.stayMs = 0;
      updater.start();
      if (uplink.link.isUp) updater.linkUp();
      shadow.report();
      if (entry === undefined) {
        health = () => clock.monotonicMs();
        await program.clear(
          state.failed?.isReturned && state.failed.version > version ? state.failed.reason : undefined,
        );
        await ended;
      } else {
        log.info({ artifact: this.#state.artifacts[version], version }, 'starting the program');
        health = program.healthCheck(gate.stayMs ?? 0);
        stable = clock.setTimer(STABLE_MS, () => {
          record = { ...record, failures: 0 };
          void folder.saveLaunched(record).catch(onFault);
        });
        how = await program.run(entry, ended);
      }
    } catch (error) {
      how = `could not be installed: ${messageOf(error).replace(/\.$/, '')}`;
      if (!signal.aborted) await program.showFailure(how);
    }
    stable?.cancel();
    await updater.stop();
    if (how === undefined || signal.aborted) return;
    // The updater has selected another release meanwhile, or has ended this stage of the trial.
    if (updater.state.runs !== state.runs || !isDeepStrictEqual(updater.state.trial, state.trial)) return;
    const next = afterFailure(updater.state, record, how);
    await folder.saveLaunched(next.record).catch(onFault);
    if (next.state === updater.state) return delay(clock, RETRY_MS[state.trial ? 'trial' : 'confirmed'], signal);
    log.warn({ version, reason: next.state.failed?.reason }, 'rolling back the program');
    await folder.save(next.state).catch(onFault);
  }
}
