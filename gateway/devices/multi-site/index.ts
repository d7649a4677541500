export { openSites } from './open.ts';
export type { RolledOut } from './roll-out.ts';
export { type FleetStatus, type OtherSite, Sites } from './sites.ts';
