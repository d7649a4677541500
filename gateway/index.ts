export { gatewayConfigSchema } from './config.ts';
export { runGateway } from './main.ts';
