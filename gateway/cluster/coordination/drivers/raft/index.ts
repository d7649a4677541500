export { GroupMachine, type RangeQuery, requestKey } from './group-machine.ts';
export { RaftCoordinator } from './raft-coordinator.ts';
