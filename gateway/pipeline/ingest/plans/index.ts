export { PLAN_LIMITS, Plans } from './plans.ts';
export { Scanner } from './template.ts';
