export { stateConfigSchema } from './config.ts';
export { FleetState } from './fleet-state.ts';
export { SiteLink } from './site-link.ts';
