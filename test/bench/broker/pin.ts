import { spawnSync } from 'node:child_process';
import { availableParallelism } from 'node:os';

/** Brokers and the load generator get separate cores, so that they do not slow each other. */
export const BROKER_CORE = 0;
export const LOAD_CORE = 1;

export const canPin: boolean = availableParallelism() > 1 && spawnSync('sh', ['-c', 'command -v taskset']).status === 0;

/** Pins a process and its threads to one core, if the machine supports it. */
export function pin(pid: number, core: number): void {
  if (!canPin) return;
  const { status, stderr } = spawnSync('taskset', ['--all-tasks', '--cpu-list', '--pid', String(core), String(pid)]);
  if (status !== 0) throw new Error(`taskset: ${stderr}`);
}
