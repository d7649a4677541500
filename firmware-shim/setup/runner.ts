import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from 'pino';
import { unseal, useEncryption } from '../../core/base/encryption/index.ts';
import { messageOf } from '../../core/base/errors/index.ts';
import { serial } from '../../core/base/structures/index.ts';
import { type Clock, delay } from '../../core/base/time/index.ts';
import type { Refusal } from '../../core/device/link/index.ts';
import type { Change } from '../../core/device/setup/change.ts';
import {
  type ChangeOutcome,
  SETUP_REPORT,
  SETUP_SETTING,
  type SetupReport,
  type SignedChange,
} from '../../core/device/setup/index.ts';
import { GATE_LIMITS, HealthGate } from '../../core/device/updates/index.ts';
import type { Json, ShadowState } from '../../core/protocol/index.ts';
import type { ShimConfig } from '../config.ts';
import type { PartHost, ShimPart } from '../part.ts';
import type { Shim } from '../shim.ts';
import { isRelease } from '../updates/launch.ts';
import { ReleaseFolder } from '../updates/release-folder.ts';
import { acceptChanges, digestOf, lastVersionOf } from './accept.ts';
import { type BootConfig, bootConfigIn } from './boot-config.ts';
import { applyChange, itemsOf, type Setup, withOverrides } from './overrides.ts';
import { RestartableShim, type StartShim } from './restartable-shim.ts';
import { loadState, type SetupState, saveState, withOutcome } from './state.ts';

/*
 * Applies the site's signed changes, one at a time:
 *
 *   check -> save as `testing` -> restart with the new inputs -> health gate -> write config.txt -> save as `applied`
 *
 * New inputs are saved only in the last step, so a crash or a power cut before it is a rollback.
 */

const POLL_MS = 250;
const RETRY_MS = 5_000;
/** A report is limited to 8 KiB, and has other settings too. */
const REPORT_BYTES_MAX = { items: 2_500, echo: 2_000 };

export interface SetupDeps {
  start: StartShim;
  /** Starts a new process. */
  restart: () => void;
  log: Logger;
  clock: Clock;
}

/** Starts a shim whose sensors and inputs the site can change. `file` is its configuration file. Rejects as `startShim` does. */
export async function startWithSetup(file: ShimConfig, deps: SetupDeps): Promise<Shim> {
  await useEncryption(file);
  const { state, isSaved } = await loadState(file, deps.log);
  return new Runner(file, state, deps).start(isSaved);
}

class Runner {
  readonly #file: ShimConfig;
  readonly #deps: SetupDeps;
  readonly #boot: BootConfig;
  readonly #shim: RestartableShim;
  readonly #stopping = new AbortController();
  /** Runs the start and the changes one after another. */
  readonly #work = serial();
  #state: SetupState;
  /** The configuration of the running shim. */
  #config: ShimConfig;
  #host: PartHost | undefined;
  #gate: HealthGate | undefined;
  #hardware = { sensors: [] as string[], needsReboot: false };
  #queue: SignedChange[] = [];
  #isScheduled = false;
  /** Why the next change has to wait. */
  #waitReason: string | undefined;
  /** The accepted setting. Reporting it clears the shadow's delta. */
  #echo: Json | undefined;

  constructor(file: ShimConfig, state: SetupState, deps: SetupDeps) {
    this.#file = file;
    this.#deps = deps;
    this.#boot = bootConfigIn(file.sysfsRoot, deps.clock);
    this.#shim = new RestartableShim(deps.start, deps.clock);
    this.#state = state;
    this.#config = withOverrides(file, state.overrides);
  }

  async start(isSaved: boolean): Promise<Shim> {
    const shim = this.#shim;
    await this.#work(async () => {
      this.#hardware = await this.#boot.describe(this.#state.booted);
      await shim.start(this.#config, (host) => this.#openPart(host));
      if (isSaved) return;
      // Saves only now that the data folder exists and is locked. A full disk must not stop the shim.
      await saveState(this.#file, this.#state).catch((error) => this.#logUnsaved(error));
    });
    const stop = async (): Promise<void> => {
      this.#stopping.abort();
      await this.#work.idle();
      await shim.stop();
    };
    return { sensors: shim.sensors, counts: () => shim.counts(), isWell: () => shim.isWell(), stop };
  }

  #openPart(host: PartHost): ShimPart {
    this.#gate = this.#newGate();
    return {
      settings: [SETUP_SETTING],
      reported: () => this.#reported(),
      apply: (desired) => this.#desire(desired[SETUP_SETTING], host.account.releaseKeys),
      linkUp: () => this.#gate?.linkUp(this.#deps.clock.monotonicMs(), host.acknowledged()),
      linkDown: () => this.#gate?.linkDown(),
      start: () => {
        this.#host = host;
      },
    };
  }

  #reported(): ShadowState {
    const { keys, changes } = this.#state;
    const all = itemsOf(this.#config, this.#hardware.sensors);
    const items = all.filter((_, at) => JSON.stringify(all.slice(0, at + 1)).length <= REPORT_BYTES_MAX.items);
    const [next, reason] = [this.#next(), this.#waitReason];
    const report: SetupReport = {
      key: keys.publicKey,
      items,
      omitted: all.length - items.length,
      changes: next && reason ? [...changes, { version: next.version, state: 'waiting', reason }] : changes,
      needsReboot: this.#hardware.needsReboot,
    };
    return { [SETUP_REPORT]: report, ...(this.#echo !== undefined && { [SETUP_SETTING]: this.#echo }) };
  }

  #desire(setting: Json | undefined, trustedKeys: readonly string[]): Refusal[] {
    this.#queue = [];
    this.#echo = undefined;
    if (setting === undefined) return [];
    const accepted = acceptChanges(setting, this.#file, this.#state, trustedKeys);
    if (typeof accepted === 'string') return [{ setting: SETUP_SETTING, reason: accepted }];
    this.#queue = accepted;
    if (JSON.stringify(setting).length <= REPORT_BYTES_MAX.echo) this.#echo = setting;
    if (!this.#isScheduled) void this.#work(() => this.#takeAll());
    this.#isScheduled = true;
    return [];
  }

  #next(): SignedChange | undefined {
    return this.#queue.find(({ version }) => version > lastVersionOf(this.#state));
  }

  async #takeAll(): Promise<void> {
    const { signal } = this.#stopping;
    for (let next = this.#next(); next !== undefined && !signal.aborted; next = this.#next()) {
      try {
        this.#waitReason = await reasonToWait(this.#file);
        if (this.#waitReason === undefined) await this.#take(next);
      } catch (error) {
        this.#waitReason = messageOf(error);
        this.#logUnsaved(error);
      }
      if (this.#waitReason === undefined) continue;
      this.#host?.report();
      await delay(this.#deps.clock, RETRY_MS, signal);
    }
    this.#isScheduled = false;
  }

  /** Rejects if the state cannot be saved. */
  async #take(signed: SignedChange): Promise<void> {
    const { version } = signed;
    const before = this.#state;
    const lastDigest = digestOf(signed);
    const setup = await this.#check(signed).catch(messageOf);
    if (typeof setup === 'string') return this.#record({ version, state: 'refused', reason: setup }, { lastDigest });
    await this.#record({ version, state: 'testing' }, { lastDigest, booted: await this.#boot.booted(before.booted) });
    try {
      if (await this.#restartWith(withOverrides(this.#file, setup.overrides))) await this.#passGate();
      await this.#boot.write(setup.sensors, this.#stopping.signal);
      await this.#record({ version, state: 'applied' }, { overrides: setup.overrides });
    } catch (error) {
      // An update is no fault of the change, which the new release takes again.
      if (this.#stopping.signal.aborted && (await isUpdating(this.#file))) return saveState(this.#file, before);
      await this.#rollBack({ version, state: 'rolled back', reason: messageOf(error) });
    }
  }

  /** Rejects with the reason for refusing the change. */
  async #check(signed: SignedChange): Promise<Setup> {
    const change = unseal(signed, this.#state.keys) as Change;
    const before = { overrides: this.#state.overrides, sensors: await this.#boot.sensors() };
    const after = applyChange(this.#file, before, change);
    await this.#boot.checkSensors(after.sensors);
    await this.#boot.checkUart(JSON.stringify([change.set.serial, change.set.modbus]));
    return after;
  }

  /** Resolves with false if there is no need to restart. */
  async #restartWith(config: ShimConfig): Promise<boolean> {
    if (isDeepStrictEqual(config, this.#config) || this.#stopping.signal.aborted) return false;
    this.#config = config;
    this.#host = undefined;
    await this.#shim.start(config, (host) => this.#openPart(host));
    return true;
  }

  async #passGate(): Promise<void> {
    const { clock } = this.#deps;
    const { signal } = this.#stopping;
    for (; !signal.aborted; await delay(clock, POLL_MS, signal)) {
      const verdict = this.#gate?.look(clock.monotonicMs(), this.#host?.acknowledged() ?? 0);
      if (verdict?.type === 'well') return;
      if (verdict?.type !== 'unwell') continue;
      if (this.#gate?.isUp) throw new Error(verdict.reason.replace('The release', 'With it, the shim'));
      // Inputs have no part in the connection, so an outage only extends the test.
      this.#gate = this.#newGate();
    }
    throw new Error('The shim was stopped while it tested the change.');
  }

  async #rollBack(outcome: ChangeOutcome): Promise<void> {
    const { restart } = this.#deps;
    // Reports the outcome even if it cannot be saved.
    this.#state = withOutcome(this.#state, outcome);
    if (!this.#shim.isRunning) restart();
    else await this.#restartWith(withOverrides(this.#file, this.#state.overrides)).catch(restart);
    await this.#record(outcome, {});
  }

  async #record(outcome: ChangeOutcome, change: Partial<SetupState>): Promise<void> {
    const state = withOutcome({ ...this.#state, ...change }, outcome);
    await saveState(this.#file, state);
    // First, so that no report has the outcome without its sensors.
    this.#hardware = await this.#boot.describe(state.booted);
    this.#state = state;
    this.#deps.log[outcome.reason ? 'warn' : 'info'](outcome, `change of sensors and inputs: ${outcome.state}`);
    this.#host?.report();
  }

  #newGate(): HealthGate {
    return new HealthGate(this.#file.updates ?? GATE_LIMITS, this.#deps.clock.monotonicMs());
  }

  #logUnsaved(error: unknown): void {
    this.#deps.log.error({ reason: messageOf(error) }, 'could not save setup.json');
  }
}

const releasesOf = ({ dataDir }: ShimConfig): ReleaseFolder =>
  new ReleaseFolder({ directory: join(dataDir, 'releases'), onDamaged: () => {} });

const isUpdating = async (file: ShimConfig): Promise<boolean> => (await releasesOf(file).load()).trial !== undefined;

/** A change that fails must not cause the rollback of a release. */
async function reasonToWait(file: ShimConfig): Promise<string | undefined> {
  if (!isRelease()) return undefined;
  if (await isUpdating(file)) return 'A new release of the shim is being tested first.';
  const failures = (await releasesOf(file).loadLaunched())?.failures ?? 0;
  return failures >= 2 ? 'The shim has stopped twice, and must first run for ten minutes.' : undefined;
}
