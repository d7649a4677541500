import { type Coordinator, openEtcdCoordinator, openZooKeeperCoordinator } from '../coordination/index.ts';
import type { ConsensusConfig, ExternalConsensusConfig } from './config.ts';
import { ExternalConsensus } from './external-consensus.ts';
import { seedEtcd, seedZooKeeper } from './external-seed.ts';
import { RaftConsensus } from './raft-consensus.ts';
import { readSeed, removeSeed } from './seed.ts';
import type { Consensus, ConsensusOptions } from './types.ts';

export async function openConsensus(config: ConsensusConfig, options: ConsensusOptions): Promise<Consensus> {
  const agreement =
    config.driver === 'raft'
      ? new RaftConsensus(config, options)
      : new ExternalConsensus(await openEngine(config, options), config, options);
  await agreement.start();
  return agreement;
}

async function openEngine(config: ExternalConsensusConfig, options: ConsensusOptions): Promise<Coordinator> {
  const { clock, random, log, dataDir } = options;
  const seed = readSeed(dataDir);
  const [engine, load] =
    config.driver === 'etcd'
      ? [await openEtcdCoordinator(config, { clock, random }), seedEtcd]
      : [await openZooKeeperCoordinator(config, { clock, random, log, seed }), seedZooKeeper];
  if (seed === undefined) return engine;
  try {
    if (!(await load(engine, seed)))
      log.warn(`${config.driver} already has keys for this site; they are kept, and the backup's are not loaded`);
  } catch (error) {
    await engine.close();
    throw error;
  }
  await removeSeed(dataDir);
  return engine;
}
