export type { Point, Poll, Poller } from './descriptor.ts';
export { declaredOf, decodePoll, stateEncoder } from './message.ts';
export { POLLERS, type Polling, parsePolling } from './pollers.ts';
export { type ScheduledJob, Scheduler } from './scheduler.ts';
