export { openGroup, type SharedStore } from './open.ts';
export { groupRoutes } from './routes.ts';
export type { StoreGroup } from './store-group.ts';
