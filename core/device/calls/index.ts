export { builtInMethods, type Machine } from './built-in.ts';
export { callDevice } from './call-device.ts';
export { CallLog } from './call-log.ts';
export { CallServer, type CallServerOptions } from './call-server.ts';
export { CALLER_HEARS, DeviceCaller, type DeviceCallerOptions } from './caller.ts';
export { type Method, method } from './method.ts';
export { type CallRecords, MemoryCallRecords } from './records.ts';
