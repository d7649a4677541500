export { fillAlertMetrics } from './metrics.ts';
export { AlertService, type AlertServiceOptions } from './service.ts';
