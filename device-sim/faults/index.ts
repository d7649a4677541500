export { DeviceFaults, type FaultNote, type FaultPlan } from './device-faults.ts';
export { faultsSchema } from './schema.ts';
