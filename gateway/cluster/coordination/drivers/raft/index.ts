export { RaftCoordinator } from './raft-coordinator.ts';
