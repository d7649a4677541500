export { DecodedPublisher } from './decoded-publisher.ts';
export { type DeviceEntry, DeviceRegistry } from './device-registry.ts';
export { Discovery } from './discovery.ts';
export { STEP_SPREAD_MS, shiftLastSeenOnSteps } from './last-seen-shift.ts';
