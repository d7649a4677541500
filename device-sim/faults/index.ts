export { DeviceFaults, type FaultNote } from './device-faults.ts';
export { type Fault, faultsSchema } from './schema.ts';
