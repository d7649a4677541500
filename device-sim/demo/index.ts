export { DEMO_DEVICES, DEMO_PLUGS, type DemoDevice, dialectOf } from './devices.ts';
export { DemoFarm, historyLines, THERMOSTAT } from './farm.ts';
export { type FarmDevice, startFarmDevice } from './farm-device.ts';
