export { type AdminApi, adminRoutes } from './admin.ts';
export { adminAccess } from './admin-access.ts';
export { actorOf, auditedRequest, auditLogOf } from './audit.ts';
export type { ShardsApi, TimeService } from './cluster.ts';
export { confirmedRequest, confirmOperator } from './confirm-operator.ts';
export { type Route, router } from './router.ts';
export { type ApiOptions, createApi } from './server.ts';
export { fillFieldMetrics, fillStatisticsMetrics } from './statistics-metrics.ts';
export { countStore, storeRoutes } from './store.ts';
