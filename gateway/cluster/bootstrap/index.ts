export { type ConsensusConfig, consensusSchema } from './config.ts';
export { openConsensus } from './open.ts';
export { type OfflineKv, openOfflineKv } from './reseed.ts';
export { salvageConsensus } from './salvage.ts';
export { writeSeed } from './seed.ts';
export type { Consensus } from './types.ts';
