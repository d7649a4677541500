export { CountingDevices } from '../../cli/commands/chaos/counting-devices.ts';
