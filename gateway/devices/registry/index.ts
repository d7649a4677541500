export { DecodedPublisher } from './decoded-publisher.ts';
export { DeviceRegistry, type RegistryListener } from './device-registry.ts';
export { Discovery } from './discovery.ts';
export { keepFirstUnits } from './first-unit.ts';
export { asExported, isSumOfFlows, sumRefusal, withInferred } from './inferred.ts';
export { STEP_SPREAD_MS, shiftLastSeenOnSteps } from './last-seen-shift.ts';
export { type Arrival, CHANGE, type DeviceEntry, type LiveDevice, type RecalledArrival } from './live-device.ts';
