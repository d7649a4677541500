export { isOver } from './core/index.ts';
export { canUpdate, type Evidence, mayRunApps, outcomeIn } from './outcomes.ts';
export { isOvertaken, type Rollout } from './records.ts';
export { DEVICES_MAX, type RolloutRequest, Rollouts, type RolloutsOptions } from './rollouts.ts';
