export { canUpdate, type Evidence, mayRunApps, outcomeIn } from './outcomes.ts';
export { type RolloutRequest, Rollouts, type RolloutsOptions } from './rollouts.ts';
