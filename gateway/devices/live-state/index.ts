export { stateConfigSchema } from './config.ts';
export type { Presence } from './devices.ts';
export { FleetState } from './fleet-state.ts';
export { restartLagMs } from './last-values.ts';
export { DeviceLimits } from './limits.ts';
export { SharedStore } from './shared-store.ts';
export { SiteLink } from './site-link.ts';
