export { buildStoreApp } from './app.ts';
export { credentialsOf } from './auth.ts';
export type { StoreAppDeps } from './deps.ts';
export { errorBody, type WriteAnswer } from './errors.ts';
export { storeFor, targetOf, writeTo } from './write.ts';
