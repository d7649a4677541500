export { DecodedPublisher } from './decoded-publisher.ts';
export { type DeviceEntry, DeviceRegistry } from './device-registry.ts';
export { Discovery } from './discovery.ts';
