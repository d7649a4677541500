export { membershipConfigSchema } from './config.ts';
export { openMembership } from './open.ts';
export { withMembership } from './seen.ts';
export { Membership } from './service.ts';
