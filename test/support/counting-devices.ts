export { CountingDevices } from '../../cli/clients/counting-devices.ts';
