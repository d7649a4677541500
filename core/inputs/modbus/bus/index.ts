export { type Bus, openBus } from './bus.ts';
export { Failure } from './failure.ts';
