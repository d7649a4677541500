export { openSites } from './open.ts';
export { type OtherSite, Sites } from './sites.ts';
