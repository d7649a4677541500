export type { DeviceMonth, Records, Subject } from './records.ts';
export { factsOf, type SiteView } from './site-view.ts';
export { isStoredNumber, openSource, storedMetric } from './source.ts';
