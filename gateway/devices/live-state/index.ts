export { stateConfigSchema } from './config.ts';
export { FleetState } from './fleet-state.ts';
export { ageLimitOf, type Freshness } from './freshness.ts';
export { restartLagMs } from './last-values.ts';
export { SharedStore } from './shared-store.ts';
export { SiteLink } from './site-link.ts';
