export { buildStoreApp } from './app.ts';
export { credentialsOf } from './auth.ts';
export type { StoreAppDeps } from './deps.ts';
export { errorBody } from './errors.ts';
export { storeFor, targetOf, type WriteAnswer, writeTo } from './write.ts';
