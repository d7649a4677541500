export { DeviceWatch } from './device-watch.ts';
