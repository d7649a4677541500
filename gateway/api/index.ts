export { adminRoutes } from './admin.ts';
export { decodeRoutes } from './decode.ts';
export { deviceRoutes } from './devices.ts';
export { type ApiOptions, createApi } from './server.ts';
export type { ShardsApi } from './shards.ts';
export { fillFieldMetrics, fillStatisticsMetrics } from './statistics-metrics.ts';
export { storeRoutes } from './store.ts';
export type { TimeService } from './time.ts';
export { fillHlcMetrics } from './time-metrics.ts';
