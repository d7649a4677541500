export {
  forceSoleVoter,
  GroupNode,
  type GroupNodeOptions,
  replayStorage,
  STEADY_TICK_MS,
  salvageSoleMember,
} from './node/index.ts';
export type { Applied, LeaderDuties, MemberChange, ReplicaStatus, StateMachine } from './replica/index.ts';
export { checkRaftFormat } from './storage/index.ts';
