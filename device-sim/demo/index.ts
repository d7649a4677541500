export { DEMO_DEVICES, DEMO_PLUGS, type DemoDevice } from './devices.ts';
export { DemoFarm, THERMOSTAT } from './farm.ts';
export { availabilityOf, dialectOf, historyLines, messagesOf } from './messages.ts';
