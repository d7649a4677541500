export { updatesSchema } from './config.ts';
export { SimUpdates } from './sim-updates.ts';
