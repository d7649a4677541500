export { builtInMethods, type Machine } from './built-in.ts';
export { CallDesk, type CallDeskOptions } from './call-server.ts';
export { CALLER_HEARS, DeviceCaller, type DeviceCallerOptions } from './caller.ts';
export { type Method, method } from './method.ts';
export { type CallRecords, MemoryCallRecords } from './records.ts';
