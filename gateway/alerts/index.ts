export { listBatteries } from './batteries.ts';
export { sendMail } from './channels/index.ts';
export type { SiteContacts } from './core/index.ts';
export { downtimeEvents, downtimeOf } from './downtime.ts';
export { fillAlertMetrics } from './metrics.ts';
export { ruleKey as alertRuleKey, withoutAcks } from './records.ts';
export { AlertService, type AlertServiceOptions } from './service.ts';
export { activeAlerts, activeText } from './views.ts';
export { deviceWarnings } from './warnings.ts';
