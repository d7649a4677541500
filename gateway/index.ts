// biome-ignore lint/style/noRestrictedImports: runStore is a released export of this module.
export { runStore } from '../store/index.ts';
export { type GatewayConfig, gatewayConfigSchema } from './config.ts';
export { runGateway } from './main.ts';
