export { GroupNode } from './group-node.ts';
export { STEADY_TICK_MS } from './pace.ts';
export { replayStorage, salvageSoleMember } from './salvage.ts';
export { forceSoleVoter } from './sole-voter.ts';
export type { GroupNodeOptions } from './types.ts';
