import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { stepUpdate, type UpdateState } from '../../core/device/updates/index.ts';
import { type Clock, delay, repeat, type Timer } from '../../core/time/index.ts';
import type { ReleaseFolder } from './release-folder.ts';

/*
 * The program installed at flash time always starts first, and launches the selected OTA release. A confirmed release replaces
 * the process. A release on trial runs as a supervised child, in case it cannot roll itself back.
 */

/** Set in the environment of a launched release. */
const RELEASE_VARIABLE = 'LATTICE_RELEASE';
/** The launcher's arguments as JSON, so that a release that replaced it can start it again. */
const LAUNCHER_VARIABLE = 'LATTICE_LAUNCHER';
const POLL_MS = 500;
/** The pause between two starts of a release on trial. */
const PAUSE_MS = 1_000;
/** Grace period between SIGTERM and SIGKILL. */
const END_TIMEOUT_MS = 10_000;

export interface LaunchOptions {
  folder: ReleaseFolder;
  args: readonly string[];
  /** Hard limit on a trial, after which the release is stopped. */
  trialMsMax: number;
  clock: Clock;
  onFault: (error: unknown) => void;
}

export function isRelease(): boolean {
  return process.env[RELEASE_VARIABLE] !== undefined;
}

/**
 * Corrects the state after a rollback that a full disk kept from being saved. Otherwise this program's health would count for the
 * failed trial release.
 */
export function effectiveState(state: UpdateState): UpdateState {
  if (state.trial === undefined || state.runs === process.env[RELEASE_VARIABLE]) return state;
  return stepUpdate(state, {
    type: 'unwell',
    reason: 'The release was unhealthy, and the failure could not be saved to disk.',
  }).state;
}

/**
 * Starts the selected release. Resolves with undefined if that is the factory program, or with a supervised release's exit code
 * after a stop signal.
 */
export async function launchRelease(options: LaunchOptions): Promise<number | undefined> {
  const { folder, args } = options;
  for (;;) {
    const state = await started(options);
    const program = await folder.programOf(state);
    if (program === undefined) return undefined;
    const argv = [...process.execArgv, program, ...args];
    const env = { ...process.env, [RELEASE_VARIABLE]: String(state.runs) };
    if (state.trial === undefined) {
      const launcher = JSON.stringify([...process.execArgv, ...process.argv.slice(1)]);
      process.execve?.(process.execPath, [process.execPath, ...argv], { ...env, [LAUNCHER_VARIABLE]: launcher });
    }
    const exitCode = await supervise(options, argv, env);
    if (exitCode !== undefined) return exitCode;
  }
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

async function started({ folder, onFault }: LaunchOptions): Promise<UpdateState> {
  let { state } = stepUpdate(await folder.load(), { type: 'started' });
  // A save error is only reported, since a full disk must not stop the device from starting.
  await folder.save(state).catch(onFault);
  while (state.runs !== undefined && (await folder.programOf(state)) === undefined) {
    ({ state } = stepUpdate(state, { type: 'lost' }));
    await folder.save(state).catch(onFault);
  }
  return state;
}

/** Runs a trial release. Resolves with its exit code after a stop signal, or undefined to select a release again. */
async function supervise(
  { folder, trialMsMax, clock, onFault }: LaunchOptions,
  argv: string[],
  env: NodeJS.ProcessEnv,
): Promise<number | undefined> {
  const child = spawn(process.execPath, argv, { stdio: 'inherit', env });
  const startedMs = clock.monotonicMs();
  const kill = { timer: undefined as Timer | undefined };
  const end = (): void => {
    child.kill('SIGTERM');
    kill.timer ??= clock.setTimer(END_TIMEOUT_MS, () => child.kill('SIGKILL'));
  };
  let isStopRequested = false;
  const passOn = (): void => {
    isStopRequested = true;
    end();
  };
  for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, passOn);
  let isLate = false;
  const looking = repeat(clock, POLL_MS, async () => {
    isLate = clock.monotonicMs() - startedMs > trialMsMax;
    const isOnTrial = await folder.load().then(({ trial }) => trial !== undefined, onFault);
    // Stops the child if its trial has timed out, or if it is confirmed and can restart without supervision.
    if (isLate || isOnTrial === false) end();
  });
  try {
    const [exitCode] = (await once(child, 'exit')) as [number | null];
    if (isStopRequested) return exitCode ?? 1;
    const state = await folder.load();
    if (isLate && state.trial !== undefined) {
      const reason = 'The release neither became healthy nor exited before the timeout.';
      await folder.save(stepUpdate(state, { type: 'unwell', reason }).state);
    }
    // Avoids a tight crash loop.
    if (state.trial !== undefined) await delay(clock, PAUSE_MS);
  } catch (error) {
    onFault(error);
  } finally {
    looking.cancel();
    kill.timer?.cancel();
    for (const signal of ['SIGTERM', 'SIGINT'] as const) process.off(signal, passOn);
  }
  return undefined;
}
