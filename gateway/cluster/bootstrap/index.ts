export { type ConsensusConfig, consensusSchema } from './config.ts';
export { openAgreement } from './open.ts';
export { salvageConsensus } from './salvage.ts';
export { writeSeed } from './seed.ts';
export type { Agreement } from './types.ts';
