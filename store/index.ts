export { storeConfigSchema } from './config.ts';
export { runStore } from './main.ts';
export { type StoreService, startStore } from './service.ts';
