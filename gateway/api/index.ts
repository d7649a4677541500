export { adminRoutes } from './admin.ts';
export type { ShardsApi, TimeService } from './cluster.ts';
export { decodeRoutes } from './decode.ts';
export { deviceRoutes } from './devices.ts';
export { inputRoutes } from './inputs.ts';
export { type ApiOptions, createApi } from './server.ts';
export { fillFieldMetrics, fillStatisticsMetrics } from './statistics-metrics.ts';
export { storeRoutes } from './store.ts';
export { fillHlcMetrics } from './time-metrics.ts';
