import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { stepUpdate, type UpdateState } from '../../core/device/updates/index.ts';
import { type Clock, delay, repeat, type Timer } from '../../core/time/index.ts';
import type { ReleaseFolder } from './release-folder.ts';

/*
 * The program that a device came with is started first, always, and starts the release that is to run. One that is proven takes its place
 * in the process. One on trial becomes its child: then the old program watches over the new one, which may not be able to do so itself.
 */

/** Set for a release that was started so. */
const RELEASE_VARIABLE = 'LATTICE_RELEASE';
/** How a release in the place of this program starts it again: as JSON, the arguments of the process. */
const LAUNCHER_VARIABLE = 'LATTICE_LAUNCHER';
const LOOK_MS = 500;
/** Between two starts of a release on trial. */
const PAUSE_MS = 1_000;
/** How long a release that is done, or was told to end, may take. */
const END_TIMEOUT_MS = 10_000;

export interface LaunchOptions {
  folder: ReleaseFolder;
  /** Arguments of the program. */
  args: readonly string[];
  /** How long a release may be on trial until it is ended, whatever it says. */
  trialMsMax: number;
  clock: Clock;
  onFault: (error: unknown) => void;
}

/** Whether this process is a release, which the program that the device came with has started. */
export function isRelease(): boolean {
  return process.env[RELEASE_VARIABLE] !== undefined;
}

/**
 * The state as it is for the program that runs. Where a full disk has kept that from being noted, another release is on trial there, which gave way
 * to this one: how this one does says nothing of it.
 */
export function asItRuns(state: UpdateState): UpdateState {
  if (state.trial === undefined || state.runs === process.env[RELEASE_VARIABLE]) return state;
  return stepUpdate(state, {
    type: 'unwell',
    reason: 'The release was unhealthy, and the failure could not be saved to disk.',
  }).state;
}

/**
 * Starts the release that is to run. Resolves with undefined when that is the program that the device came with, and else, if at all, with the
 * exit code of a release that was told to end.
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
    const exitCode = await watchOver(options, argv, env);
    if (exitCode !== undefined) return exitCode;
  }
}

/** Begins anew with the program that the device came with; returns where whoever has started this process does that. */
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
  // A disk that is full must not keep a device from its work.
  await folder.save(state).catch(onFault);
  while (state.runs !== undefined && (await folder.programOf(state)) === undefined) {
    ({ state } = stepUpdate(state, { type: 'lost' }));
    await folder.save(state).catch(onFault);
  }
  return state;
}

/** Resolves with its exit code when it was told to end, with undefined when it is to be seen what comes next. */
async function watchOver(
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
  let isToldToEnd = false;
  const passOn = (): void => {
    isToldToEnd = true;
    end();
  };
  for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, passOn);
  let isLate = false;
  const looking = repeat(clock, LOOK_MS, async () => {
    isLate = clock.monotonicMs() - startedMs > trialMsMax;
    const isOnTrial = await folder.load().then(({ trial }) => trial !== undefined, onFault);
    // What is proven runs without us.
    if (isLate || isOnTrial === false) end();
  });
  try {
    const [exitCode] = (await once(child, 'exit')) as [number | null];
    if (isToldToEnd) return exitCode ?? 1;
    const state = await folder.load();
    if (isLate && state.trial !== undefined) {
      const reason = 'The release neither became healthy nor exited before the timeout.';
      await folder.save(stepUpdate(state, { type: 'unwell', reason }).state);
    }
    // One that ends at once must not keep the machine busy.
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
