export { GroupMachine, type RangeQuery, requestKey } from './group-machine.ts';
export {
  LogCoordinator,
  type LogCoordinatorDeps,
  type LogEvents,
  type ReplicatedLog,
  token,
} from './log-coordinator.ts';
