export { outcomeIn } from './outcomes.ts';
export { type RolloutRequest, Rollouts, type RolloutsOptions, type RolloutView } from './rollouts.ts';
