export { bulkWork } from './bulk-work.ts';
export { DEVICES_MAX } from './capacity.ts';
export { awaitStart, type ChildMessage, hostService, listenError, type Service } from './host.ts';
export { lastNtpSyncMs } from './ntp-status.ts';
export { type CallHandler, parentCaller } from './parent-calls.ts';
export { residentBytes } from './resident-memory.ts';
