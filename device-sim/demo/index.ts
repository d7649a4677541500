export { DEMO_DEVICES, DEMO_PLUGS, type DemoDevice, Greenhouse, THERMOSTAT } from './greenhouse.ts';
export { availabilityOf, dialectOf, historyLines, messagesOf } from './messages.ts';
