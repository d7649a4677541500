export { MetricsServer } from './server.ts';
