export type { DeviceMonth, Records, Subject } from './records.ts';
export { factsOf, type SiteView } from './site-view.ts';
export { fieldsOf, isStoredNumber, openSource, storedDevices, storedMetric } from './source.ts';
