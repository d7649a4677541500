import { join } from 'node:path';
import { killProcess, statusOf as runStatus } from '../../cli/commands/chaos/operations.ts';
import { eventually } from './eventually.ts';
import { freeze } from './freeze.ts';
import type { TestMesh } from './mesh.ts';
import { processOf } from './process-of.ts';
import { withSnapshot } from './startup-snapshot.ts';

export { assertShardsBalanced, readmitGateway } from '../../cli/commands/chaos/operations.ts';

/** The output and exit code of `lattice status --json`. */
export function statusOf({ dataDir, endpoints, entry, env }: TestMesh): ReturnType<typeof runStatus> {
  return runStatus({ dataDir, endpoints, entry, env: withSnapshot({ ...process.env, ...env }) });
}

/** Kills a mesh process with SIGKILL, once it is running. The supervisor then restarts it. */
export async function kill(mesh: TestMesh, name: string, { loseFolder = false } = {}): Promise<void> {
  const pid = await eventually(
    async () => (await processOf(mesh, name)) || Promise.reject(new Error(`${name} is not running`)),
    60_000,
    100,
  );
  killProcess(pid, loseFolder ? join(mesh.dataDir, name) : undefined);
}

/** Kills processes, and keeps the supervisor from restarting them until `during` ends. */
export async function whileDown(mesh: TestMesh, names: readonly string[], during: () => Promise<void>): Promise<void> {
  await freeze(mesh.pid);
  try {
    for (const name of names) await kill(mesh, name);
    await during();
  } finally {
    process.kill(mesh.pid, 'SIGCONT');
  }
}
