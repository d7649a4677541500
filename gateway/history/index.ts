export type { DeviceMonth, Records, Subject } from './records.ts';
export { factsOf, type SiteView } from './site-view.ts';
export { isStoredNumber, openSource } from './source.ts';
