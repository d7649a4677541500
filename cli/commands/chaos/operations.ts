import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { readProtectedFileSync } from '../../../core/base/files/index.ts';
import type { Endpoints } from '../../../core/site/local-mesh/index.ts';
import { eventually } from '../../clients/eventually.ts';
import { gatewayShards } from '../../clients/gateway-api.ts';
import type { MeshStatus } from '../../offline/status/status.ts';

/** How long a mesh may take to recover from a fault. */
export const RECOVERY_TIMEOUT_MS = 90_000;

export interface LocalMesh {
  readonly dataDir: string;
  readonly endpoints: Endpoints;
  /** The script that runs `lattice`. */
  readonly entry: string;
  readonly env?: NodeJS.ProcessEnv;
}

export function runCommand(
  { entry, dataDir, env }: LocalMesh,
  ...args: string[]
): Promise<{ code: number | null; stdout: string; stderr: string }> {
  return new Promise((resolve) => {
    const child = execFile(
      process.execPath,
      [entry, ...args, '--data', dataDir],
      { maxBuffer: 2 ** 26, env },
      (_error, stdout, stderr) => resolve({ code: child.exitCode, stdout, stderr }),
    );
  });
}

/** Sends SIGKILL. The folder is deleted first, so that the restarted process cannot open it. */
export function killProcess(pid: number, lostFolder?: string): void {
  if (lostFolder !== undefined) {
    process.kill(pid, 'SIGSTOP');
    rmSync(lostFolder, { recursive: true, force: true, maxRetries: 5 });
  }
  process.kill(pid, 'SIGKILL');
}

/** Throws unless every gateway owns shards and none is moving. */
export async function assertShardsBalanced({ endpoints }: LocalMesh): Promise<void> {
  for (const gateway of endpoints.gateways) {
    const { shards } = await gatewayShards(endpoints, gateway);
    const owners = new Set(shards.map(({ owner }) => owner)).size;
    const moving = shards.filter(({ next }) => next !== undefined).length;
    if (owners !== endpoints.gateways.length || moving > 0)
      throw new Error(`${owners} gateways own shards, ${moving} are moving`);
  }
}

/** The documented procedure for a gateway that lost its disk. */
export async function readmitGateway(mesh: LocalMesh, name: string): Promise<void> {
  const { listen } = parse(readProtectedFileSync(join(mesh.dataDir, 'config', `${name}.yaml`)).toString()).agreement;
  for (const args of [
    ['remove', name],
    ['add', name, `${listen.host}:${listen.port}`],
  ]) {
    await eventually(async () => {
      const { code, stderr } = await runCommand(mesh, 'gateway', ...args);
      if (code !== 0) throw new Error(stderr);
    });
  }
}

export async function statusOf(mesh: LocalMesh): Promise<MeshStatus & { code: number | null }> {
  const { code, stdout, stderr } = await runCommand(mesh, 'status', '--json');
  if (stdout === '') throw new Error(stderr);
  return { ...JSON.parse(stdout), code };
}
