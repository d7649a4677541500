/*
 * The data folder of the user's program:
 *
 *   app/releases/   its archives and update state, as release-folder.ts describes
 *   app/program/    the running archive, unpacked
 *   app/home/       its working folder, which updates keep
 *   app/state.json  see state-file.ts
 *   app/secrets.json  the secrets that the site last sent
 */
import { once } from 'node:events';
import { join } from 'node:path';
import { codeOf, messageOf } from '../../core/base/errors/index.ts';
import { makePrivateDirectory } from '../../core/base/files/index.ts';
import { delay } from '../../core/base/time/index.ts';
import { type Refusal, SecretsClient, savedSecrets } from '../../core/device/link/index.ts';
import {
  APP_PREFIX,
  APP_TRACK,
  afterFailure,
  GATE_LIMITS,
  parseWanted,
  recordFor,
  runningVersion,
  Updater,
  type UpdateState,
} from '../../core/device/updates/index.ts';
import { isObject, type Json, type ShadowState } from '../../core/protocol/index.ts';
import type { ShimConfig } from '../config.ts';
import { ReleaseFolder, STABLE_MS, started, updaterOptions } from '../updates/index.ts';
import type { AppDeps } from './deps.ts';
import { type Entry, localEntry, unpacked } from './entry.ts';
import { Program } from './program.ts';
import { type AppState, openAppState } from './state-file.ts';

/** The wait after a failure. */
const RETRY_MS = { trial: 1_000, confirmed: 10_000 };

const secretsFile = ({ dataDir }: ShimConfig): string => join(dataDir, 'app', 'secrets.json');

/**
 * Does for the user's program what the launcher does for the shim: runs the selected release, and rolls back one that keeps failing.
 * A program that has once run for STABLE_MS is only restarted, since the likely cause is then its hardware, which a rollback does not fix.
 */
export class Supervisor {
  readonly program: Program;
  readonly secrets: SecretsClient;
  /** Replaced at each restart that it asks for, as the shim's is. */
  updater: Updater | undefined;
  readonly #config: ShimConfig;
  readonly #deps: AppDeps;
  readonly #state: AppState;
  readonly #folder: ReleaseFolder;
  readonly #onFault: (error: unknown) => void;
  readonly #stopping = new AbortController();
  readonly #firstOpened = Promise.withResolvers<void>();
  #desired: Json | undefined;
  #run: AbortController | undefined;
  #running: Promise<void> | undefined;

  static async open(config: ShimConfig, deps: AppDeps): Promise<Supervisor> {
    const onFault = (error: unknown): void =>
      deps.log.warn({ code: codeOf(error), reason: messageOf(error) }, 'program management failed');
    if (deps.file !== undefined) localEntry(deps.file);
    await makePrivateDirectory(join(config.dataDir, 'app')).catch(onFault);
    const supervisor = new Supervisor(
      config,
      deps,
      await openAppState(join(config.dataDir, 'app', 'state.json'), onFault),
      onFault,
    );
    supervisor.program.takeSecrets(await savedSecrets(secretsFile(config)));
    return supervisor;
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
    this.secrets = new SecretsClient({
      device: config.device,
      login: deps.uplink.account,
      link: deps.uplink.link,
      clock: deps.clock,
      path: secretsFile(config),
      onAnswer: (secrets) => {
        if (!this.program.takeSecrets(secrets)) return;
        deps.log.info("the program's secrets have changed");
        this.#run?.abort();
      },
      onFault,
    });
  }

  start(): void {
    this.secrets.ask();
    this.#running = this.#keepRunning();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#run?.abort();
    await this.secrets.stop();
    await this.#running;
  }

  reported(): ShadowState {
    const reported = { ...this.program.settings, ...this.updater?.reported() };
    const [update, reason] = [reported[APP_TRACK.report], this.program.warning];
    if (!isObject(update) || update['state'] !== 'done') return reported;
    // A reason fails the rollout.
    if (reason) update['reason'] = reason;
    // The rollout waits for `restarted`, so that it does not end while the program is still starting.
    if (this.program.isDown) update['restarted'] = null;
    return reported;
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
      const run = new AbortController();
      this.#run = run;
      try {
        if (file === undefined) await this.#runRelease(run);
        else if (await this.program.run(localEntry(file), run.signal))
          await delay(clock, RETRY_MS.confirmed, run.signal);
      } catch (error) {
        this.#onFault(error);
        this.#firstOpened.resolve();
        await delay(clock, RETRY_MS.confirmed, signal);
      }
      await this.updater?.stop();
    }
  }

  /** Runs the selected release until `run` aborts, or until it must be rolled back. */
  async #runRelease(run: AbortController): Promise<void> {
    const { clock, log, updates, uplink, shadow } = this.#deps;
    const [folder, onFault, { program }, { signal }] = [this.#folder, this.#onFault, this, run];
    const state = await started({ folder, onFault });
    const [archive, version] = [await folder.programOf(state), runningVersion(state)];
    const gate = { ...GATE_LIMITS, ...this.#config.updates };
    let isRemoval = false;
    const updater = await Updater.open({
      ...updaterOptions(this.#config, updates),
      program: APP_PREFIX,
      nameOf: (version) => this.#state.artifacts[version],
      store: folder,
      gate,
      // The gate passes once this count rises.
      acknowledged: () => (isRemoval ? clock.monotonicMs() : Number(program.isHealthy(gate.stayMs))),
      restart: () => run.abort(),
    });
    this.updater = updater;
    if (this.#desired !== undefined) updater.desire(this.#desired);
    this.#firstOpened.resolve();
    const entry =
      archive === undefined
        ? undefined
        : await unpacked(archive, version, join(folder.directory, '../program'), signal).catch(messageOf);
    isRemoval = entry === undefined;
    if (isRemoval) gate.stayMs = 0;
    updater.start();
    if (uplink.link.isUp) updater.linkUp();
    shadow.report();
    if (entry === undefined) {
      const { failed } = state;
      await program.clear(failed?.isReturned && failed.version > version ? failed.reason : undefined);
      if (!signal.aborted) await once(signal, 'abort');
      return;
    }
    let record = recordFor(state, await folder.loadLaunched());
    await folder.saveLaunched(record).catch(onFault);
    // The updater outlives a failure, so that a failing program cannot interrupt the download of its fix.
    for (;;) {
      const how = await this.#runOnce(entry, state, signal);
      if (how === undefined || signal.aborted) return;
      if (version !== this.#state.stableVersion) {
        const next = afterFailure(state, record, how);
        if (next.state !== state) {
          await updater.stop();
          // The updater may have selected another release meanwhile.
          if (signal.aborted) return;
          log.warn({ version, reason: next.state.failed?.reason }, 'rolling back the program');
          return folder.save(afterFailure(updater.state, record, how).state).catch(onFault);
        }
        ({ record } = next);
        await folder.saveLaunched(record).catch(onFault);
      }
      await delay(clock, RETRY_MS[state.trial ? 'trial' : 'confirmed'], signal);
      if (typeof entry === 'string') return;
    }
  }

  /** Resolves with the failure, if any. `entry` is a string if the release could not be unpacked, and says why. */
  async #runOnce(entry: Entry | string, state: UpdateState, signal: AbortSignal): Promise<string | undefined> {
    const { clock, log } = this.#deps;
    const version = runningVersion(state);
    if (signal.aborted) return undefined;
    if (typeof entry === 'string') {
      const how = `could not be installed: ${entry.replace(/\.$/, '')}`;
      await this.program.showFailure(how);
      return how;
    }
    log.info({ artifact: this.#state.artifacts[version], version }, 'starting the program');
    const stable = clock.setTimer(STABLE_MS, () => {
      if (state.trial === undefined) void this.#state.change({ stableVersion: version });
    });
    return this.program.run(entry, signal).finally(() => stable.cancel());
  }
}
