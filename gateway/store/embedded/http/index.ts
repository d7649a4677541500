export { buildStoreApp } from './app.ts';
export type { StoreAppDeps } from './deps.ts';
