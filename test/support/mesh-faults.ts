import { join } from 'node:path';
import { killProcess } from '../../cli/commands/chaos/operations.ts';
import type { MeshStatus } from '../../cli/offline/status/status.ts';
import { eventually } from './eventually.ts';
import { freeze } from './freeze.ts';
import { lattice, type TestMesh } from './mesh.ts';
import { processOf } from './process-of.ts';

export { assertShardsBalanced, readmitGateway } from '../../cli/commands/chaos/operations.ts';

/** The output and exit code of `lattice status --json`. */
export async function statusOf({ dataDir }: TestMesh): Promise<MeshStatus & { code: number | null }> {
  const { code, stdout, stderr } = await lattice('status', '--json', '--data', dataDir);
  if (stdout === '') throw new Error(stderr);
  return { ...JSON.parse(stdout), code };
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
