import type { Clock } from '../../../../../core/base/time/index.ts';
import type { Coordinator } from '../../../../../core/coordination/types.ts';
import type { ZooKeeperDriverConfig } from './config.ts';
import type { ZooKeeperDeps } from './log.ts';

export { zooKeeperDriverSchema } from './config.ts';

/** Loads the driver on demand. */
export async function openZooKeeperCoordinator(
  config: ZooKeeperDriverConfig,
  deps: ZooKeeperDeps,
): Promise<Coordinator> {
  return new (await import('./coordinator.ts')).ZooKeeperCoordinator(config, deps);
}

export async function checkZooKeeper(config: ZooKeeperDriverConfig, clock: Clock): Promise<void> {
  await (await import('./probes.ts')).checkAccess(config, clock);
}

export async function pingZooKeeper(address: string, config: ZooKeeperDriverConfig, clock: Clock): Promise<void> {
  await (await import('./probes.ts')).ping(address, config, clock);
}
