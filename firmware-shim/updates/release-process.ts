import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { messageOf } from '../../core/base/errors/index.ts';
import { machineBoot, startOf } from '../../core/base/files/index.ts';
import { type Clock, delay } from '../../core/base/time/index.ts';
import type { Launched } from './release-folder.ts';

export const POLL_MS = 500;
/** Grace period between SIGTERM and SIGKILL. */
const END_TIMEOUT_MS = 10_000;
/** Preloaded into a release of any version: sends heartbeats from its event loop, and stops it when the launcher is gone. */
const HEARTBEAT = `data:text/javascript,setInterval(()=>process.send({},(gone)=>gone&&process.kill(process.pid)),${POLL_MS}).unref()`;

/** A release that runs as the launcher's child, in its own process group. */
export class ReleaseProcess {
  readonly #pid: number | undefined;
  /** How the process ended, such as "exited with code 1". */
  how: string | undefined;
  exitCode = 1;

  /** `onHeartbeat` is not called until the release has finished starting. */
  constructor(argv: string[], env: NodeJS.ProcessEnv, onHeartbeat: () => void) {
    const stdio = [0, 1, 2, 'ipc' as const];
    const child = spawn(process.execPath, [`--import=${HEARTBEAT}`, ...argv], { stdio, env, detached: true });
    this.#pid = child.pid;
    let isReady = false;
    child.on('message', (message: { type?: string } | null) => {
      isReady ||= message?.type === 'ready';
      if (isReady) onHeartbeat();
    });
    void once(child, 'exit')
      .catch((error) => [null, messageOf(error)])
      .then(([code, cause]) => {
        this.exitCode = code ?? 1;
        this.how = code === null ? `ended with ${cause}` : `exited with code ${code}`;
      });
  }

  async identity(): Promise<Launched['child']> {
    const pid = this.#pid;
    return pid === undefined ? undefined : { pid, boot: await machineBoot(), start: (await startOf(pid)) ?? 0 };
  }

  async stop(clock: Clock): Promise<void> {
    if (this.#pid !== undefined) await end(this.#pid, async () => this.how === undefined, clock);
  }
}

/** Stops the child of a launcher that was killed. Does nothing without /proc, where the pid may be another program's by now. */
export async function endOrphan(child: Launched['child'], clock: Clock): Promise<void> {
  if (child?.boot !== (await machineBoot())) return;
  const isAlive = async (): Promise<boolean> => (await startOf(child.pid)) === child.start;
  if (await isAlive()) await end(child.pid, isAlive, clock);
}

/** Ends a process and then its group, in which a helper may still hold a GPIO line. */
async function end(pid: number, isAlive: () => Promise<boolean>, clock: Clock): Promise<void> {
  for (const signal of (await isAlive()) ? ['SIGTERM', 'SIGKILL'] : ['SIGKILL']) {
    try {
      process.kill(signal === 'SIGKILL' ? -pid : pid, signal);
    } catch {
      // It has already exited.
    }
    const deadlineMs = clock.monotonicMs() + END_TIMEOUT_MS;
    while (clock.monotonicMs() < deadlineMs && (await isAlive())) await delay(clock, POLL_MS / 10);
  }
}
