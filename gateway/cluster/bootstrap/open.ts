import { openEtcdCoordinator } from '../coordination/index.ts';
import type { ConsensusConfig } from './config.ts';
import { EtcdConsensus } from './etcd-consensus.ts';
import { seedEtcd } from './etcd-seed.ts';
import { RaftConsensus } from './raft-consensus.ts';
import type { Consensus, ConsensusOptions } from './types.ts';

export async function openConsensus(config: ConsensusConfig, options: ConsensusOptions): Promise<Consensus> {
  if (config.driver === 'raft') {
    const agreement = new RaftConsensus(config, options);
    await agreement.start();
    return agreement;
  }
  const { clock, random } = options;
  const etcd = await openEtcdCoordinator(config, { clock, random });
  await seedEtcd(etcd, options).catch(async (error: unknown) => {
    await etcd.close();
    throw error;
  });
  const agreement = new EtcdConsensus(etcd, config, options);
  await agreement.start();
  return agreement;
}
