import { gatewayShards, gatewayStatus } from '../../../cli/clients/gateway-api.ts';
import { type ShardsView, shardOf } from '../../../core/protocol/index.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import type { TestMesh } from '../../support/mesh.ts';
import { processOf } from '../../support/process-of.ts';

const POLL_MS = 5;
const SETTLE_TIMEOUT_MS = 60_000;

/** Timings of one gateway kill, measured from the kill. */
export interface HandOver {
  gateway: string;
  wasLeader: boolean;
  shards: number;
  /** Time until another gateway uses a shard map in which the killed gateway owns no shards. */
  mapMs: number;
  /** Time until the store has a reading that one of the killed gateway's devices published after the kill. */
  storedMs: number;
  /** From the restart until the gateway has its shards back. Undefined if not awaited. */
  backMs?: number;
}

/** A fleet that publishes continuously. */
export interface Publishing {
  prefix: string;
  devices: number;
}

/** Kills the gateway, waits for the takeover, lets it restart, and optionally waits until it has its shards back. */
export async function killOwner(
  mesh: TestMesh,
  gateway: string,
  { prefix, devices }: Publishing,
  waitsForReturn: () => boolean,
): Promise<HandOver> {
  const others = mesh.endpoints.gateways.filter(({ id }) => id !== gateway);
  const witness = others[0] as (typeof others)[number];
  const view = async (): Promise<ShardsView> => (await gatewayShards(mesh.endpoints, witness)) as ShardsView;
  const before = await view();
  const owned = new Set(before.shards.flatMap(({ shard, owner }) => (owner === gateway ? [shard] : [])));
  const { agreement } = await gatewayStatus(mesh.endpoints, witness);
  const names = Array.from({ length: devices }, (_, index) => `${prefix}-${String(index + 1).padStart(3, '0')}`);
  const own = names.filter((name) => owned.has(shardOf(mesh.endpoints.site, name)));
  const pid = await processOf(mesh, gateway);
  // Pause the supervisor, so that it does not restart the gateway before the takeover.
  process.kill(mesh.pid, 'SIGSTOP');
  try {
    const killedAtMs = Date.now();
    const killedMs = performance.now();
    process.kill(pid, 'SIGKILL');
    const [mapMs, storedMs] = await Promise.all([
      until(killedMs, async () => (await view()).shards.every(({ owner }) => owner !== gateway)),
      until(killedMs, () => isStored(mesh, own, killedAtMs)),
    ]);
    process.kill(mesh.pid, 'SIGCONT');
    const handOver = { gateway, wasLeader: agreement?.leader === gateway, shards: owned.size, mapMs, storedMs };
    if (!waitsForReturn()) return handOver;
    const startedMs = performance.now();
    const backMs = await until(startedMs, async () => {
      const { shards } = await view();
      return [...owned].every((shard) => shards[shard]?.owner === gateway && shards[shard]?.next === undefined);
    });
    return { ...handOver, backMs };
  } finally {
    process.kill(mesh.pid, 'SIGCONT');
  }
}

/** Whether the store has a reading of these devices with a timestamp after `afterMs`. */
async function isStored(mesh: TestMesh, devices: readonly string[], afterMs: number): Promise<boolean> {
  const pattern = devices.join('|');
  const query = `SELECT count("seq") FROM "reading" WHERE "device" =~ /^(${pattern})$/ AND time > ${afterMs}ms`;
  const [series] = await queryStore(mesh.endpoints, query);
  return Number(series?.values[0]?.[1] ?? 0) > 0;
}

/** Milliseconds from `startMs` until the condition holds. Rejects on timeout. */
async function until(startMs: number, holds: () => Promise<boolean>): Promise<number> {
  for (;;) {
    const isSo = await holds().catch(() => false);
    const tookMs = performance.now() - startMs;
    if (isSo) return tookMs;
    if (tookMs > SETTLE_TIMEOUT_MS) throw new Error('The shards did not settle in time.');
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}
