export { canUpdate, type Evidence, outcomeIn } from './outcomes.ts';
export { type RolloutRequest, Rollouts, type RolloutsOptions } from './rollouts.ts';
