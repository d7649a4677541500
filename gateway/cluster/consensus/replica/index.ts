export { decodeContext, MemberRegistry } from './member-registry.ts';
export { Replica } from './replica.ts';
export { commitMarkOf, isSoleVoter, lacksCommit, provesRollback } from './rollback.ts';
export { joinSnapshot, splitSnapshot } from './snapshot-data.ts';
export type {
  Applied,
  LeaderDuties,
  Member,
  MemberChange,
  PersistBatch,
  ProposedRequest,
  Recovered,
  ReplicaEffect,
  ReplicaEvent,
  ReplicaOptions,
  ReplicaStatus,
  StateMachine,
} from './types.ts';
