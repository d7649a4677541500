import { hash } from 'node:crypto';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from 'pino';
import type { Refusal } from '../../core/device/link/index.ts';
import {
  type ChangeOutcome,
  isSignedFor,
  newChangeKeys,
  openChange,
  SETUP_REPORT,
  SETUP_SETTING,
  type SetupReport,
  type SignedChange,
  signedChangesIn,
} from '../../core/device/setup/index.ts';
import { GATE_LIMITS, HealthGate } from '../../core/device/updates/index.ts';
import { useEncryption } from '../../core/encryption/index.ts';
import { messageOf } from '../../core/errors/index.ts';
import type { Json, ShadowState } from '../../core/protocol/index.ts';
import { type Clock, delay, systemClock } from '../../core/time/index.ts';
import type { ShimConfig } from '../config.ts';
import type { Change } from '../flash/plan/change.ts';
import type { OpenPart, PartHost } from '../part.ts';
import type { Shim } from '../shim.ts';
import { isRelease } from '../updates/launch.ts';
import { ReleaseFolder } from '../updates/release-folder.ts';
import { bootConfigIn } from './boot-config.ts';
import { applyChange, currentOverrides, itemsOf, type Setup, withOverrides } from './overrides.ts';
import { loadState, type SetupState, saveState, stateFileIn, withOutcome } from './state.ts';

/*
 * Applies the site's signed changes, one at a time:
 *
 *   check -> save as `testing` -> restart with the new inputs -> health gate -> write config.txt -> save as `applied`
 *
 * New inputs are saved only in the last step, so a crash or a power cut before it is a rollback. The shim restarts within this
 * process, since the launcher counts every exit against the release.
 */

const POLL_MS = 250;
const RETRY_MS = 5_000;
/** A report is limited to 8 KiB, and has other settings too. */
const REPORT_BYTES_MAX = { items: 2_500, echo: 2_000 };

const digestOf = ({ data }: SignedChange): string => hash('sha256', data);

export interface SetupDeps {
  start: (config: ShimConfig, parts: OpenPart[]) => Promise<Shim>;
  /** Starts a new process. */
  restart: () => void;
  log: Logger;
  clock?: Clock;
}

/** Starts a shim whose sensors and inputs the site can change. Rejects as `startShim` does. */
export async function startWithSetup(file: ShimConfig, deps: SetupDeps): Promise<Shim> {
  const { log, clock = systemClock } = deps;
  const [boot, stateFile, stopping] = [
    bootConfigIn(file.sysfsRoot, clock),
    stateFileIn(file.dataDir),
    new AbortController(),
  ];
  const { signal } = stopping;
  await useEncryption(file);
  const loaded = await loadState(stateFile, log);
  let state: SetupState = loaded
    ? { ...loaded, overrides: currentOverrides(file, loaded.overrides) }
    : { keys: newChangeKeys(), overrides: [], changes: [] };
  const voided = loaded?.overrides.filter((each) => !state.overrides.includes(each)).map(({ name }) => name) ?? [];
  if (voided.length > 0)
    log.warn({ inputs: voided }, 'the configuration file has changed, and replaces what the site set');
  let config = withOverrides(file, state.overrides);
  let [sensors, needsReboot] = [[] as string[], false];
  let [host, gate, waiting, echo]: [PartHost?, HealthGate?, ChangeOutcome?, Json?] = [];
  let queue: SignedChange[] = [];
  let working: Promise<void> | undefined;
  const started = Promise.withResolvers<void>();
  const newGate = (): HealthGate => new HealthGate(file.updates ?? GATE_LIMITS, clock.monotonicMs());
  const lastVersion = (): number => state.changes.at(-1)?.version ?? 0;
  const nextChange = (): SignedChange | undefined => queue.find(({ version }) => version > lastVersion());

  async function save(next: SetupState): Promise<void> {
    await saveState(stateFile, next);
    state = next;
  }
  async function readSensors(): Promise<void> {
    const { booted } = state;
    sensors = await boot.sensors();
    needsReboot =
      boot.isMarkedForReboot() || (booted?.id === (await boot.bootId()) && !(await boot.has(booted.sensors)));
  }
  async function record(outcome: ChangeOutcome, change: Partial<SetupState> = {}): Promise<void> {
    await save(withOutcome({ ...state, ...change }, outcome));
    await readSensors();
    log[outcome.reason ? 'warn' : 'info'](outcome, `change of sensors and inputs: ${outcome.state}`);
    host?.report();
  }

  function reported(): ShadowState {
    const all = itemsOf(config, sensors);
    const items = all.filter((_, at) => JSON.stringify(all.slice(0, at + 1)).length <= REPORT_BYTES_MAX.items);
    const changes = [...state.changes, ...(waiting && nextChange() ? [waiting] : [])];
    const omitted = all.length - items.length;
    const report: SetupReport = { key: state.keys.publicKey, items, omitted, changes, needsReboot };
    return { [SETUP_REPORT]: report, ...(echo !== undefined && { [SETUP_SETTING]: echo }) };
  }

  function desire(setting: Json | undefined, keys: readonly string[]): Refusal[] {
    [queue, echo] = [[], undefined];
    if (setting === undefined) return [];
    const refuse = (reason: string): Refusal[] => [{ setting: SETUP_SETTING, reason }];
    const changes = signedChangesIn(setting);
    if (changes === undefined) return refuse('It is not signed. Use `lattice device set`.');
    const fresh = changes.filter(({ version }) => version > lastVersion());
    if (!fresh.every((change) => isSignedFor(change, { ...file, to: state.keys.publicKey }, keys)))
      return refuse('It is not signed for this installation of this Pi with a key that the Pi trusts.');
    // The last change stays in the shadow, and its key may have been rotated since.
    if (fresh.length === 0 && changes.length > 0 && !changes.some((change) => digestOf(change) === state.lastDigest))
      return refuse(`It is not newer than change ${lastVersion()}.`);
    queue = fresh;
    // Reporting the setting clears the shadow's delta.
    if (JSON.stringify(setting).length <= REPORT_BYTES_MAX.echo) echo = setting;
    working ??= work().finally(() => {
      working = undefined;
    });
    return [];
  }

  async function work(): Promise<void> {
    await started.promise;
    for (;;) {
      const next = nextChange();
      if (next === undefined || signal.aborted) return;
      try {
        const reason = await reasonToWait(file);
        waiting = reason === undefined ? undefined : { version: next.version, state: 'waiting', reason };
        if (waiting === undefined) await take(next);
      } catch (error) {
        if (next.version > lastVersion())
          waiting = { version: next.version, state: 'waiting', reason: messageOf(error) };
        log.error({ reason: messageOf(error) }, 'could not save the change of sensors and inputs');
      }
      if (waiting === undefined) continue;
      host?.report();
      await delay(clock, RETRY_MS, signal);
    }
  }

  async function check(signed: SignedChange): Promise<Setup> {
    const change = openChange(signed, state.keys) as Change;
    const after = applyChange(file, { overrides: state.overrides, sensors: await boot.sensors() }, change);
    if (!(await boot.has(after.sensors))) await boot.check(after.sensors);
    const { PI_UART } = await import('../flash/plan/inputs.ts');
    const [uart] = PI_UART.exec(JSON.stringify([change.set.serial, change.set.modbus])) ?? [];
    if (uart !== undefined) await boot.checkUart(uart);
    return after;
  }

  async function take(signed: SignedChange): Promise<void> {
    const { version } = signed;
    const [after, lastDigest] = [await check(signed).catch(messageOf), digestOf(signed)];
    if (typeof after === 'string') return record({ version, state: 'refused', reason: after }, { lastDigest });
    const id = await boot.bootId();
    const booted = state.booted?.id === id ? state.booted : { id, sensors: await boot.sensors() };
    await record({ version, state: 'testing' }, { booted, lastDigest });
    try {
      if (await reload(withOverrides(file, after.overrides))) await passGate();
      await boot.write(after.sensors, signal);
      await record({ version, state: 'applied' }, { overrides: after.overrides });
    } catch (error) {
      const outcome: ChangeOutcome = { version, state: 'rolled back', reason: messageOf(error) };
      state = withOutcome(state, outcome);
      // A shim that failed to start still holds its files, so it takes a new process to go back.
      if (shim === undefined) deps.restart();
      else await reload(withOverrides(file, state.overrides)).catch(deps.restart);
      await record(outcome);
    }
  }

  /** Resolves with whether it restarted the shim. */
  async function reload(next: ShimConfig): Promise<boolean> {
    if (isDeepStrictEqual(next, config) || signal.aborted) return false;
    const old = shim;
    [shim, host] = [undefined, undefined];
    await old?.stop();
    [config, gate] = [next, newGate()];
    shim = await deps.start(config, [part]);
    return true;
  }

  async function passGate(): Promise<void> {
    for (; !signal.aborted; await delay(clock, POLL_MS, signal)) {
      const verdict = gate?.look(clock.monotonicMs(), host?.acknowledged() ?? 0);
      if (verdict?.type === 'well') return;
      // Inputs have no part in the connection, so an outage only extends the test.
      if (verdict && !gate?.isUp) gate = newGate();
      else if (verdict?.type === 'unwell') throw new Error(verdict.reason.replace('The release', 'With it, the shim'));
    }
    throw new Error('The shim was stopped while it tested the change.');
  }

  const part: OpenPart = (given) => ({
    settings: [SETUP_SETTING],
    reported,
    apply: (desired) => desire(desired[SETUP_SETTING], given.account.releaseKeys),
    linkUp: () => gate?.linkUp(clock.monotonicMs(), given.acknowledged()),
    linkDown: () => gate?.linkDown(),
    start: () => {
      host = given;
    },
  });

  await readSensors();
  const first = await deps.start(config, [part]);
  let shim: Shim | undefined = first;
  // Saves only now that the data folder exists and is locked. A full disk must not stop the shim.
  if (!loaded || voided.length > 0)
    await save(state).catch((error) => log.warn({ reason: messageOf(error) }, 'could not save setup.json'));
  started.resolve();
  return {
    sensors: first.sensors,
    counts: () => (shim ?? first).counts(),
    // False during a restart, so that the watchdog ends one that hangs.
    isWell: () => shim?.isWell() ?? false,
    async stop() {
      stopping.abort();
      await working;
      await shim?.stop();
    },
  };
}

/** A change that fails must not cause the rollback of a release. */
async function reasonToWait({ dataDir }: ShimConfig): Promise<string | undefined> {
  if (!isRelease()) return undefined;
  const folder = new ReleaseFolder({ directory: join(dataDir, 'releases'), onDamaged: () => {} });
  if ((await folder.load()).trial !== undefined) return 'A new release of the shim is being tested first.';
  const failures = (await folder.loadLaunched())?.failures ?? 0;
  return failures >= 2 ? 'The shim has stopped twice, and must first run for ten minutes.' : undefined;
}
