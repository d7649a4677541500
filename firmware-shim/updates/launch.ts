import { isDeepStrictEqual } from 'node:util';
import { codeOf, LatticeError } from '../../core/base/errors/index.ts';
import { lockDirectory, machineBoot } from '../../core/base/files/index.ts';
import { type Clock, delay } from '../../core/base/time/index.ts';
import { afterFailure, recordFor, rolledBack, stepUpdate, type UpdateState } from '../../core/device/updates/index.ts';
import type { Launched, ReleaseFolder } from './release-folder.ts';
import { endOrphan, POLL_MS, ReleaseProcess } from './release-process.ts';

/*
 * The program installed at flash time always starts first. It runs the selected OTA release as a supervised child, and rolls back
 * one that keeps exiting or hanging. To save memory, a confirmed release replaces the launcher instead, but only under systemd's
 * watchdog and once per boot: if it fails, systemd starts the launcher again, which then supervises it.
 */

/** Set in the environment of a launched release. */
const RELEASE_VARIABLE = 'LATTICE_RELEASE';
/** The launcher's arguments as JSON, so that a release that replaced it can start it again. */
const LAUNCHER_VARIABLE = 'LATTICE_LAUNCHER';
/** A release's failure count is reset after it has run this long. It stays up long enough to download a fix, so it needs no rollback. */
export const STABLE_MS = 600_000;
/** systemd's watchdog sends SIGABRT. */
const STOP_SIGNALS = ['SIGTERM', 'SIGINT', 'SIGABRT'] as const;

export interface LaunchOptions {
  folder: ReleaseFolder;
  /** The folder that a running shim locks. */
  bufferDirectory: string;
  args: readonly string[];
  /** Hard limit on a trial, after which the release is stopped. */
  trialMsMax: number;
  /** How long a release may take to start, or go without a heartbeat. */
  silentMsMax: number;
  clock: Clock;
  onFault: (error: unknown) => void;
}

export function isRelease(): boolean {
  return process.env[RELEASE_VARIABLE] !== undefined;
}

/**
 * Corrects the state after a rollback that a full disk kept from being saved. Otherwise this program's health would count for the
 * failed release.
 */
export function effectiveState(state: UpdateState): UpdateState {
  if (state.runs === undefined || state.runs === process.env[RELEASE_VARIABLE]) return state;
  return effectiveState(rolledBack(state, 'The release was unhealthy, and the failure could not be saved to disk.'));
}

/**
 * Starts the selected release. Resolves with undefined if that is the factory program, or with a supervised release's exit code
 * after a stop signal. Rejects with DATA_LOCKED if another shim uses the folder.
 */
export async function launchRelease(options: LaunchOptions): Promise<number | undefined> {
  const { folder, args, clock, onFault } = options;
  const unlock = await lock(folder.directory);
  const stop = new AbortController();
  const onSignal = (signal: string): void => stop.abort(signal);
  try {
    let record = await folder.loadLaunched();
    await endOrphan(record?.child, clock);
    // Fail now if another shim has locked the buffer. Otherwise the release would exit with that error, and count as a faulty release.
    await (await lock(options.bufferDirectory))();
    for (const signal of STOP_SIGNALS) process.on(signal, onSignal);
    for (;;) {
      const state = await started(options);
      const program = await folder.programOf(state);
      if (stop.signal.aborted) return 0;
      if (program === undefined) return undefined;
      const argv = [...process.execArgv, program, ...args];
      const env: NodeJS.ProcessEnv = { ...process.env, [RELEASE_VARIABLE]: String(state.runs) };
      record = { ...recordFor(state, record), replaced: record?.replaced };
      const replaced = `${await machineBoot()} ${record.version}`;
      const mayReplace = 'WATCHDOG_USEC' in env && state.trial === undefined && record.replaced !== replaced;
      if (mayReplace && (await folder.saveLaunched({ ...record, failures: 0, replaced }).then(() => true, onFault))) {
        await unlock();
        const launcher = JSON.stringify([...process.execArgv, ...process.argv.slice(1)]);
        process.execve?.(process.execPath, [process.execPath, ...argv], { ...env, [LAUNCHER_VARIABLE]: launcher });
      }
      const exitCode = await supervise(options, { state, record, argv, env }, stop.signal);
      if (stop.signal.aborted) return exitCode;
    }
  } finally {
    await unlock();
    for (const signal of STOP_SIGNALS) process.off(signal, onSignal);
  }
}

/** Resolves with the unlock function. A missing folder or a full disk must not stop the device from starting. */
function lock(directory: string): Promise<() => unknown> {
  return lockDirectory(directory).catch((error) =>
    codeOf(error) === 'DATA_LOCKED' ? Promise.reject(error) : () => {},
  );
}

/** Stops this release when its launcher is killed, by polling the parent pid. A Pi keeps its flashed launcher, which may have no IPC channel. */
export function followLauncher(): void {
  if (LAUNCHER_VARIABLE in process.env || process.send !== undefined) return;
  const { ppid } = process;
  setInterval(() => process.ppid !== ppid && process.kill(process.pid), POLL_MS).unref();
}

/** Re-executes the program installed at flash time. Does nothing in a supervised release, whose parent does the restart. */
export function startAgain(): void {
  const launcher = process.env[LAUNCHER_VARIABLE];
  if (isRelease() && launcher === undefined) return;
  const argv: string[] =
    launcher === undefined ? [...process.execArgv, ...process.argv.slice(1)] : (JSON.parse(launcher) as string[]);
  const { [RELEASE_VARIABLE]: _, [LAUNCHER_VARIABLE]: __, ...env } = process.env;
  process.execve?.(process.execPath, [process.execPath, ...argv], env);
}

/** Counts a start of the selected release, and rolls back one that is damaged. */
export async function started({ folder, onFault }: Pick<LaunchOptions, 'folder' | 'onFault'>): Promise<UpdateState> {
  let { state } = stepUpdate(await folder.load(), { type: 'started' });
  // A save error is only reported, since a full disk must not stop the device from starting.
  await folder.save(state).catch(onFault);
  while (state.runs !== undefined && (await folder.programOf(state)) === undefined) {
    ({ state } = stepUpdate(state, { type: 'lost' }));
    await folder.save(state).catch(onFault);
  }
  return state;
}

/** Runs a release once, and counts a failure in `record`. Resolves with its exit code. */
async function supervise(
  { folder, trialMsMax, silentMsMax, clock, onFault }: LaunchOptions,
  { state, record, argv, env }: { state: UpdateState; record: Launched; argv: string[]; env: NodeJS.ProcessEnv },
  stop: AbortSignal,
): Promise<number> {
  const save = (change: Partial<Launched>) => folder.saveLaunched(Object.assign(record, change)).catch(onFault);
  const load = (): Promise<UpdateState> => folder.load().catch(() => state);
  // Durations are counted in polls, so that a stall of the whole machine is not taken for a hang.
  let [ranMs, heardMs] = [0, 0];
  const child = new ReleaseProcess(argv, env, () => {
    heardMs = ranMs;
  });
  await save({ child: await child.identity() });
  const isLate = (): boolean => state.trial !== undefined && ranMs > trialMsMax;
  for (; child.how === undefined && !stop.aborted && !isLate() && ranMs - heardMs <= silentMsMax; ranMs += POLL_MS) {
    // Stops the release once its trial (the test period after an update) is over, so that the launcher can start it again. Not every
    // release exits by itself at that point.
    if (state.trial !== undefined && (await load()).trial === undefined) break;
    if (state.trial === undefined && ranMs === STABLE_MS) await save({ failures: 0 });
    await delay(clock, POLL_MS, stop);
  }
  const how = child.how ?? 'stopped responding';
  const isStopped = stop.aborted && stop.reason !== 'SIGABRT';
  await child.stop(clock);
  const now = await load();
  // The exit is not a failure if a stop was requested, or if the release changed the saved update state: it exits on purpose after
  // selecting another program to run (`runs`) or changing the state of an update's trial.
  if (isStopped || now.runs !== state.runs || !isDeepStrictEqual(now.trial, state.trial)) return child.exitCode;
  const next = afterFailure(now, record, how);
  if (isLate()) next.state = rolledBack(now, 'The release neither became healthy nor exited before the timeout.');
  onFault(new LatticeError('UPDATE_UNHEALTHY', `Version ${record.version} ${how}.`));
  await save(next.record);
  if (next.state === now) await delay(clock, POLL_MS, stop);
  else await folder.save(next.state).catch(onFault);
  return child.exitCode;
}
