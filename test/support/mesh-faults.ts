import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { gatewayShards } from '../../cli/clients/gateway-api.ts';
import type { MeshStatus } from '../../cli/commands/status/status.ts';
import type { ShardsView } from '../../core/protocol/index.ts';
import { eventually } from './eventually.ts';
import { lattice, type TestMesh } from './mesh.ts';
import { processOf } from './process-of.ts';

/** SIGKILL, once the process runs; the supervisor restarts it. */
export async function kill(mesh: TestMesh, name: string, { loseFolder = false } = {}): Promise<void> {
  const pid = await eventually(
    async () => (await processOf(mesh, name)) || Promise.reject(new Error(`${name} is not running`)),
    60_000,
    100,
  );
  if (loseFolder) {
    process.kill(pid, 'SIGSTOP');
    rmSync(join(mesh.dataDir, name), { recursive: true, force: true, maxRetries: 5 });
  }
  process.kill(pid, 'SIGKILL');
}

/** Kills processes, and keeps the supervisor from restarting them until `during` ends. */
export async function whileDown(mesh: TestMesh, names: readonly string[], during: () => Promise<void>): Promise<void> {
  process.kill(mesh.pid, 'SIGSTOP');
  try {
    for (const name of names) await kill(mesh, name);
    await during();
  } finally {
    process.kill(mesh.pid, 'SIGCONT');
  }
}

/** Throws unless every gateway owns shards and none is moving. */
export async function assertShardsBalanced({ endpoints }: TestMesh): Promise<void> {
  for (const gateway of endpoints.gateways) {
    const { shards } = (await gatewayShards(endpoints, gateway)) as ShardsView;
    const owners = new Set(shards.map(({ owner }) => owner)).size;
    const moving = shards.filter(({ next }) => next !== undefined).length;
    if (owners !== endpoints.gateways.length || moving > 0)
      throw new Error(`${owners} gateways own shards, ${moving} are moving`);
  }
}

/** The documented procedure for a gateway that lost its disk. */
export async function readmitGateway(mesh: TestMesh, name: string): Promise<void> {
  const { listen } = parse(readFileSync(join(mesh.dataDir, 'config', `${name}.yaml`), 'utf8')).agreement;
  for (const args of [
    ['remove', name],
    ['add', name, `${listen.host}:${listen.port}`],
  ]) {
    await eventually(async () => {
      const { code, stderr } = await lattice('gateway', ...args, '--data', mesh.dataDir);
      if (code !== 0) throw new Error(stderr);
    });
  }
}

/** `lattice status --json`, with its exit code. */
export async function statusOf(mesh: TestMesh): Promise<MeshStatus & { code: number | null }> {
  const { code, stdout, stderr } = await lattice('status', '--json', '--data', mesh.dataDir);
  if (stdout === '') throw new Error(stderr);
  return { ...JSON.parse(stdout), code };
}
