export { shimConfigSchema } from './config.ts';
export { runShim } from './main.ts';
export { type Shim, startShim } from './shim.ts';
