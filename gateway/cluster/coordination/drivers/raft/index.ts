export { GroupMachine, type RangeQuery, requestKey } from '../log/index.ts';
export { RaftCoordinator } from './raft-coordinator.ts';
