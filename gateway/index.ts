export { runStore } from '../store/main.ts';
export { type GatewayConfig, gatewayConfigSchema } from './config.ts';
export { runGateway } from './main.ts';
