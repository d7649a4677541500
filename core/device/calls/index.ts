export { builtInMethods, type Machine } from './built-in.ts';
export { CALLER_HEARS, DeviceCaller, type DeviceCallerOptions } from './caller.ts';
export { CallDesk, type CallDeskOptions } from './desk.ts';
export { type Method, method } from './method.ts';
export { type CallRecords, MemoryCallRecords } from './records.ts';
